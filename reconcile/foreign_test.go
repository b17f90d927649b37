package reconcile

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/mark"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

func TestAnInvalidOwnerCreatesNothing(t *testing.T) {
	for _, owner := range []string{"me", "0123456789ABCDEF", mark.UnknownOwner} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, declared())
			w.reconciler.Ownership = func(string) provider.Ownership { return provider.Ownership{Owner: owner} }
			_, err := w.reconcile()
			c := provisioned(w.record(t).Status)
			if err != nil || len(w.cloud.requests) > 0 || c.Reason != ReasonPermanentError || !strings.Contains(c.Message, owner) {
				t.Errorf("owner %q: %d creates, %+v, error %v", owner, len(w.cloud.requests), c, err)
			}
		})
	}
}

// A record takes a foreign instance, and leaves it without a wait, unless it may have created one of its own.
func TestAForeignInstanceNeedsProof(t *testing.T) {
	foreign := there(provider.Running, "theirs")
	foreign.Marks.Hash = mark.WithOwner(foreign.Marks.Hash, "0123456789abcdef")
	for name, c := range map[string]struct {
		record *proxy.Proxy
		proven bool
	}{
		"the answer to the first create": {declared(), true},
		"after a settled create":         {planned(time.Hour), true},
		"after a create without answer":  {planned(time.Minute), false},
		"in place of a new instance":     {running(time.Minute), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, c.record)
				all(has(foreign), createAnswers(foreign, nil))(w)
				_, err := w.reconcile()
				if got := w.record(t).Status.Instance.Incarnation; err != nil || (got == "theirs") != c.proven {
					t.Errorf("incarnation %q, error %v", got, err)
				}
				if err := w.store.Delete(t.Context(), one); err != nil {
					t.Fatal(err)
				}
				_, err = w.reconcile()
				calls := strings.Join(w.journal.Take(), ", ")
				if err != nil || strings.Contains(calls, "delete") || strings.Contains(calls, "finalizer false") != c.proven {
					t.Errorf("calls: %s; error %v", calls, err)
				}
			})
		})
	}
}
