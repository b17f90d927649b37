package controller

import "testing"

// A message reaches only the next leader, and a leader with a successor cannot leave one.
func TestHandover(t *testing.T) {
	cfg := restOf(t, sharedCluster(t).Kubeconfig())
	lead := func(want string) *Handover {
		t.Helper()
		h, err := NewHandover(cfg, "default", "handover")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := h.Take(t.Context()); err != nil || string(got) != want {
			t.Fatalf("Take returns %d bytes and %v, want %d bytes", len(got), err, len(want))
		}
		return h
	}
	first, largest := lead(""), make([]byte, 900<<10)
	if err := first.Put(t.Context(), largest); err != nil {
		t.Fatal(err)
	}
	lead(string(largest))
	if first.Put(t.Context(), []byte("late")) == nil {
		t.Error("Put succeeds after the next leader's Take")
	}
	lead("")
}
