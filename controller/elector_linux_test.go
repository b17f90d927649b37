package controller

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/internal/testbed/double"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// The first release elects with client-go, as the scheduler of Kubernetes does. Each waits for the other, and takes over from it.
func TestElectorBesideClientGo(t *testing.T) {
	kubeconfig := sharedCluster(t).Kubeconfig()
	cfg := short(restOf(t, kubeconfig), newLease(t), "a:1")
	cfg.LeaseDuration, cfg.RenewDeadline = 10*time.Minute, 5*time.Minute // only a release lets the test go on
	first := stand(t, cfg)
	poll.Until(t, "the first one leads", first.leads.Load)

	host, err := os.Hostname() // the scheduler's identity begins with it
	testenv.Check(t, err)
	var log double.Log
	old := exec.CommandContext(t.Context(), testenv.Program(t, "kube-scheduler"), "--kubeconfig="+kubeconfig, "--secure-port=0", "--v=4",
		"--leader-elect-resource-namespace="+cfg.Namespace, "--leader-elect-resource-name="+cfg.Name, "--leader-elect-retry-period=1s",
		"--leader-elect-lease-duration="+cfg.LeaseDuration.String(), "--leader-elect-renew-deadline="+cfg.RenewDeadline.String())
	old.Stderr, old.SysProcAttr = &log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	testenv.Check(t, old.Start())
	t.Cleanup(func() { _ = old.Wait() })
	poll.Until(t, "client-go knows the leader", func() bool { return strings.Contains(log.String(), first.lock.identity) })
	first.stop()
	poll.Until(t, "client-go leads", func() bool {
		lease, err := first.leases(t).Get(t.Context(), cfg.Name, metav1.GetOptions{})
		return err == nil && strings.HasPrefix(*lease.Spec.HolderIdentity, host+"_")
	})

	second := stand(t, cfg)
	poll.Until(t, "the second one has published its key", func() bool { return len(second.lock.last().keys()) == 1 })
	before := second.lock.last().renewed
	poll.Until(t, "client-go renews", func() bool { return second.lock.last().renewed.After(before) })
	knows(t, second, host, false)
	testenv.Check(t, old.Process.Signal(syscall.SIGTERM))
	poll.Until(t, "the second one leads", second.leads.Load)
}
