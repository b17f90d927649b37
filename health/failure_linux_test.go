package health

import (
	"errors"
	"net/http"
	"os"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// TestProxyOutOfReach checks that a missing source address, as for an IPv6 proxy on a host without IPv6, counts against the
// proxy. It is no temporary shortage of this host.
func TestProxyOutOfReach(t *testing.T) {
	if os.Geteuid() != 0 {
		testenv.Unavailable(t, errors.New("a network without addresses takes root"))
	}
	got := make(chan Result, 1)
	go func() {
		defer close(got)
		runtime.LockOSThread() // for ever: the thread ends with the goroutine, and the network with the thread
		if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
			t.Logf("no network without addresses: %v", err)
			return
		}
		got <- HTTPProber{}.Probe(t.Context(), Target{
			Key: "far", Scheme: schemeHTTP, Host: "2001:db8::1", Port: 3128,
			URL: "http://target.example/", ExpectedStatus: []int{http.StatusOK},
			Interval: time.Minute, Timeout: time.Minute, SuccessThreshold: 1, FailureThreshold: 1,
		})
	}()
	r, ok := <-got
	if !ok {
		testenv.Unavailable(t, errors.New("this process may not make a network without addresses"))
	}
	if r.OK || r.Party != PartyDial {
		t.Errorf("%+v, want party %q", r, PartyDial)
	}
}
