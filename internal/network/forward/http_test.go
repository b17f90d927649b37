package forward

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

type deadlineCounter struct {
	http.ResponseWriter
	calls int
}

func (w *deadlineCounter) SetReadDeadline(time.Time) error {
	w.calls++
	return nil
}

func TestLateReadDoesNotUseTheResponse(t *testing.T) {
	w, r := new(deadlineCounter), &http.Request{Body: io.NopCloser(strings.NewReader("late"))}
	LimitBody(w, r)()
	before := w.calls
	if io.ReadAll(r.Body); w.calls != before {
		t.Error("a read after stop has set a deadline")
	}
}
