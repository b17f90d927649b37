package pod_test

import (
	"testing"
	"time"

	schedulingv1 "k8s.io/api/scheduling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/pod"
)

// testScheduling checks that priority class and topology spread reach the pod.
func testScheduling(t *testing.T, s *server) {
	class := &schedulingv1.PriorityClass{ObjectMeta: metav1.ObjectMeta{Name: "crawl"}, Value: 7}
	if _, err := s.api.PriorityClasses().Create(t.Context(), class, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	c := s.place(t, map[string]any{"priorityClassName": "crawl", "topologySpreadConstraints": []map[string]any{
		{"maxSkew": 2, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"},
	}})
	poll.Until(t, "Create succeeds", func() bool { // admission reads classes from a cache
		_, err := c.p.Create(t.Context(), asked("fleet-one", "uid-1"))
		return err == nil
	})
	spec := c.pods(t)[0].Spec
	if spread := spec.TopologySpreadConstraints; *spec.Priority != 7 || len(spread) != 1 || spread[0].TopologyKey != "rack" ||
		spread[0].LabelSelector.MatchLabels["crawl.example.com/fleet"] != "fleet-one" {
		t.Errorf("priority %d, spread %v", *spec.Priority, spread)
	}
}

// testReconfigured checks which edits of the configuration replace a pod that waits for a node.
func testReconfigured(t *testing.T, s *server) {
	c := s.place(t, nil)
	c.create(t, "uid-1")
	waiting := &c.pods(t)[0]
	released := waiting.DeepCopy()
	released.Annotations = nil
	after := func(field string, value any) provider.State {
		p := open(t, "fleet-one", map[string]any{"namespace": c.namespace, field: value})
		return pod.InstanceOf(p, waiting, time.Now().Add(time.Hour)).State
	}
	for name, test := range map[string]struct{ got, want provider.State }{
		"settle":               {after("settle", "1m"), provider.Provisioning},
		"nodeSelector":         {after("nodeSelector", map[string]string{"pool": "crawl"}), provider.Stopped},
		"imagePullSecrets":     {after("imagePullSecrets", []string{"pull"}), provider.Stopped},
		"first release, young": {pod.InstanceOf(c.p, released, released.CreationTimestamp.Time).State, provider.Provisioning},
		"first release, stuck": {pod.InstanceOf(c.p, released, time.Now().Add(time.Hour)).State, provider.Stopped},
	} {
		if test.got != test.want {
			t.Errorf("%s: %s, want %s", name, test.got, test.want)
		}
	}
}
