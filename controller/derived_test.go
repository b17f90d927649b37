package controller

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/proxyfleet/fleet/api/v1alpha1"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/proxy"
)

// statusOf makes a status from conditions in the form type/status/reason/message.
func statusOf(phase proxy.Phase, conditions string) proxy.Status {
	s := proxy.Status{Format: proxy.StatusFormat, Phase: phase, ObservedGeneration: 1}
	for c := range strings.FieldsSeq(conditions) {
		f := strings.Split(c, "/")
		s.SetCondition(proxy.Condition{Type: proxy.ConditionType(f[0]), Status: proxy.ConditionStatus(f[1]), Reason: f[2], Message: f[3]})
	}
	return s
}

func (d *declarer) object(t *testing.T) *object {
	t.Helper()
	o, err := d.read(t.Context(), key("a"))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func (d *declarer) edit(t *testing.T, subresource string, body patch) {
	t.Helper()
	if _, err := d.patch(t.Context(), key("a"), subresource, body); err != nil {
		t.Fatal(err)
	}
}

func TestSummary(t *testing.T) {
	d := people(t, restOf(t, sharedCluster(t).Kubeconfig()))
	p := d.declare(t, key("a"), external())
	const up, healthy, noSecret = "Provisioned/True/Created/ ", "Healthy/True/ProbeSucceeded/ ", "Resolved/False/CredentialsError/secret "
	for _, test := range []struct {
		phase                     proxy.Phase
		conditions, want, message string
	}{
		{proxy.Pending, noSecret, "False CredentialsError Reconciling", "secret"},
		{proxy.Pending, "Resolved/False/InvalidSpec/field", "False InvalidSpec Stalled", "field"},
		{proxy.Failed, "Provisioned/False/PermanentError/denied", "False PermanentError Stalled", "denied"},
		{proxy.Provisioning, "Provisioned/False/Provisioning/", "False Provisioning Reconciling", ""},
		{proxy.Probing, up, "False Probing Reconciling", ""},
		{proxy.Probing, up + "Healthy/Unknown/ProbeFailed/dial", "False ProbeFailed Reconciling", "dial"},
		{proxy.Ready, up + healthy, "True ProbeSucceeded", ""},
		{proxy.Ready, up + healthy + noSecret, "True CredentialsError Reconciling", "secret"},
		{proxy.Ready, healthy + "Provisioned/True/Created/edit", "True NotAsDeclared Reconciling", "edit"},
		{proxy.Unhealthy, "Provisioned/True/Created/edit Healthy/False/ProbeFailed/dial", "False ProbeFailed Reconciling", "dial"},
		{proxy.Deleting, up + healthy, "False Deleting Reconciling", ""},
		{proxy.Deleting, noSecret + "Provisioned/False/Deleting/settling", "False Deleting Reconciling", "settling"},
	} {
		written := statusOf(test.phase, test.conditions)
		p.Status = written
		if p, _ = must(t)(d.UpdateStatus(t.Context(), p)); !p.Status.Equal(written) {
			t.Errorf("the record has %+v, want what was written", p.Status)
		}
		stored := d.object(t).status
		ready, _ := stored.Condition(v1alpha1.Ready)
		got := fmt.Sprint(ready.Status, " ", ready.Reason)
		for _, other := range []proxy.ConditionType{v1alpha1.Reconciling, v1alpha1.Stalled} {
			if c, _ := stored.Condition(other); c.Status == proxy.True {
				got += " " + string(other)
			}
		}
		if got != test.want || !strings.Contains(ready.Message, test.message) || ready.Status == proxy.False && ready.Message == "" {
			t.Errorf("%s %s: got %s %q, want %s %q", test.phase, test.conditions, got, ready.Message, test.want, test.message)
		}
	}
}

func TestAttributesAsLabels(t *testing.T) {
	d := people(t, restOf(t, sharedCluster(t).Kubeconfig()))
	d.declare(t, key("a"), external())
	for _, step := range []struct {
		attributes, labels patch
		want               string
	}{
		{patch{"region": "eu", "tier": "1", "team": "ours", "same": "x", "city": "New York", "app.kubernetes.io/name": "x", "k8s.io/a": "x"},
			patch{"team": "theirs", "same": "x"}, "region=eu,same=x,team=theirs,tier=1"},
		{patch{"region": "us", "same": nil}, patch{"tier": "gold"}, "region=us,same=x,team=theirs,tier=gold"},
		{patch{"region": nil, "tier": nil}, patch{"team": nil}, "same=x,team=ours,tier=gold"},
		{nil, patch{}, "same=x,tier=gold"},
	} {
		d.edit(t, "", patch{"metadata": patch{"labels": step.labels}, "spec": patch{"attributes": step.attributes}})
		p := d.object(t).record("")
		p.Status.ObservedGeneration = p.Generation
		p, _ = must(t)(d.UpdateStatus(t.Context(), p))
		o := d.object(t)
		if got := labels.Set(o.Labels).String(); got != step.want {
			t.Errorf("the labels are %s, want %s", got, step.want)
		}
		if p.Version != o.ResourceVersion || labelsPatch(o) != nil {
			t.Errorf("UpdateStatus returned version %s of %s, and left %v", p.Version, o.ResourceVersion, labelsPatch(o))
		}
	}
}

// A refused label does not fail the write of a status. Repair adds it later, and corrects the condition Ready that an earlier
// release has left outdated.
func TestRepair(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	d, way, declared := people(t, cfg), newLink(t, cfg), external()
	way.answers(func(w http.ResponseWriter, r *http.Request) bool {
		refused := r.Method == http.MethodPatch && !strings.HasSuffix(r.URL.Path, "/status")
		if refused {
			refuse(w, http.StatusForbidden, "Forbidden")
		}
		return refused
	})
	declared.Spec.Attributes = map[string]string{"region": "eu"}
	for _, name := range []string{"a", "b"} {
		p := d.declare(t, key(name), declared)
		p.Status = statusOf(proxy.Ready, "")
		must(t)(people(t, way.rest).UpdateStatus(t.Context(), p))
	}
	d.edit(t, "status", patch{"status": patch{"phase": proxy.Unhealthy}})

	s, _ := runStore(t, Config{REST: cfg})
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { s.Repair(ctx) })
	poll.Until(t, "both objects are repaired", func() bool {
		a, b := s.recent.get(key("a")), s.recent.get(key("b"))
		ready, _ := a.status.Condition(v1alpha1.Ready)
		return ready.Status == proxy.False && a.Labels["region"] == "eu" && b.Labels["region"] == "eu"
	})
}
