package controller

import (
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/internal/testbed/kubeclient"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/proxy"
)

// statusWith returns a status with a condition.
func statusWith(phase proxy.Phase, of proxy.ConditionType, is proxy.ConditionStatus, reason, message string) proxy.Status {
	s := proxy.Status{Phase: phase}
	s.SetCondition(proxy.Condition{Type: of, Status: is, Reason: reason, Message: message})
	return s
}

func TestStatusEvents(t *testing.T) {
	const normal, warning = corev1.EventTypeNormal, corev1.EventTypeWarning
	for _, c := range []struct {
		name     string
		was, now proxy.Status
		want     [][2]string // type and reason
	}{
		{"nothing new", statusWith(proxy.Ready, proxy.Healthy, proxy.True, "ProbeSucceeded", "204"),
			statusWith(proxy.Ready, proxy.Healthy, proxy.True, "ProbeSucceeded", "200"), nil},
		{"the first phase", proxy.Status{}, proxy.Status{Phase: proxy.Pending}, [][2]string{{normal, "Pending"}}},
		{"progress", proxy.Status{}, statusWith(proxy.Provisioning, proxy.Provisioned, proxy.False, "Provisioning", "booting"),
			[][2]string{{normal, "Provisioning"}, {normal, "Provisioning"}}},
		{"a failure begins", statusWith(proxy.Ready, proxy.Healthy, proxy.True, "ProbeSucceeded", ""),
			statusWith(proxy.Unhealthy, proxy.Healthy, proxy.False, "ProbeFailed", "proxy refused"),
			[][2]string{{warning, "ProbeFailed"}, {warning, "Unhealthy"}}},
		{"another message", statusWith(proxy.Unhealthy, proxy.Healthy, proxy.False, "ProbeFailed", "a"),
			statusWith(proxy.Unhealthy, proxy.Healthy, proxy.False, "ProbeFailed", "b"), nil},
		{"another reason", statusWith(proxy.Pending, proxy.Provisioned, proxy.False, "QuotaExceeded", "full"),
			statusWith(proxy.Failed, proxy.Provisioned, proxy.False, "PermanentError", "no such type"),
			[][2]string{{warning, "PermanentError"}, {warning, "Failed"}}},
		{"a start that goes well", proxy.Status{}, statusWith(proxy.Provisioning, proxy.Provisioned, proxy.False, "Provisioning", ""),
			[][2]string{{normal, "Provisioning"}}},
		{"a failure without a message", statusWith(proxy.Ready, proxy.Provisioned, proxy.True, "Created", ""),
			statusWith(proxy.Pending, proxy.Provisioned, proxy.False, "InstanceGone", ""),
			[][2]string{{warning, "InstanceGone"}, {normal, "Pending"}}},
		{"a message alone", statusWith(proxy.Ready, proxy.Provisioned, proxy.True, "Created", ""),
			statusWith(proxy.Ready, proxy.Provisioned, proxy.True, "Created", "Word: any text"), nil},
		{"it is well again", statusWith(proxy.Unhealthy, proxy.Healthy, proxy.False, "ProbeFailed", "a"),
			statusWith(proxy.Ready, proxy.Healthy, proxy.True, "ProbeSucceeded", ""), [][2]string{{normal, "Ready"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var got [][2]string
			for _, e := range statusEvents(c.was, c.now) {
				got = append(got, [2]string{e.kind, e.reason})
				for _, condition := range c.now.Conditions {
					if e.reason == condition.Reason && e.reason != string(c.now.Phase) && !strings.Contains(e.message, condition.Message) {
						t.Errorf("the Event %q omits the message of its condition", e.message)
					}
				}
			}
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("-want +got:\n%s", diff)
			}
		})
	}
}

func TestClipped(t *testing.T) {
	if got := clipped(strings.Repeat("é", 1000)); len(got) > eventMessage+3 || !utf8.ValidString(got) {
		t.Errorf("%d bytes, valid: %v", len(got), utf8.ValidString(got))
	}
	if got := clipped("short"); got != "short" {
		t.Errorf("got %q", got)
	}
}

// Events appear where kubectl shows them. A write without changes causes none.
func TestEvents(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	d := people(t, cfg)
	p := d.declare(t, key("a"), external())
	s, _ := runStore(t, Config{REST: cfg})
	poll.Until(t, "events are written", func() bool {
		s.events.mu.Lock()
		defer s.events.mu.Unlock()
		return s.events.recorder != nil
	})
	for _, phase := range []proxy.Phase{proxy.Probing, proxy.Probing, proxy.Ready} {
		p.Status.Phase = phase
		p, _ = must(t)(s.UpdateStatus(t.Context(), p))
	}
	s.Warn(p, "UnknownProvider")
	var reasons []string
	poll.Until(t, "all events are there", func() bool {
		reasons = nil
		list, err := kubeclient.New(t, s.cfg.REST).Events("crawl").List(t.Context(), metav1.ListOptions{FieldSelector: "involvedObject.uid=" + p.UID})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range list.Items {
			if e.Source.Component != "proxyfleet" || e.Count != 1 {
				t.Errorf("an Event of %q that was counted %d times", e.Source.Component, e.Count)
			}
			reasons = append(reasons, e.Reason)
		}
		return len(reasons) == 3
	})
	slices.Sort(reasons)
	if want := []string{"Probing", "Ready", "UnknownProvider"}; !slices.Equal(reasons, want) {
		t.Errorf("Events %v, want %v", reasons, want)
	}
}
