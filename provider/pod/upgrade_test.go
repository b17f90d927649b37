package pod_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/upgradetest"
	"github.com/proxyfleet/fleet/provider/pod"
)

func testUpgrade(t *testing.T, s *server) {
	namespace := s.namespace(t, nil)
	kubelet(t, s.api, namespace)
	p := open(t, upgradetest.Fleet, map[string]any{"namespace": namespace, "kubeconfig": s.Kubeconfig()})
	upgradetest.Keeps(t, p, provider.Placement{}, upgradetest.Unplaced)
}

// A pod that has not started is replaced if the provider's configuration has changed. An upgrade is no such change.
func TestUpgradeKeepsPodsThatWait(t *testing.T) {
	const released = "8de2545d45fa21e2" // by 0.3.0
	for revision, want := range map[string]provider.State{released: provider.Provisioning, "another": provider.Stopped} {
		waiting := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{"crawl.example.com/configuration": revision}},
			Status:     corev1.PodStatus{Phase: corev1.PodPending},
		}
		if got := pod.InstanceOf(open(t, "f", nil), waiting, time.Now()); got.State != want {
			t.Errorf("a pod of the configuration %s is %s, want %s", revision, got.State, want)
		}
	}
}
