package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/proxyfleet/fleet/provider"
)

// eventLog is a log handler that keeps the level and message of each line.
type eventLog struct{ lines []string }

func (l *eventLog) Enabled(context.Context, slog.Level) bool { return true }
func (l *eventLog) WithAttrs([]slog.Attr) slog.Handler       { return l }
func (l *eventLog) WithGroup(string) slog.Handler            { return l }

func (l *eventLog) Handle(_ context.Context, r slog.Record) error {
	l.lines = append(l.lines, r.Level.String()+" "+r.Message)
	return nil
}

// TestLogOfCreate: the log distinguishes a new, an adopted and a pending instance.
func TestLogOfCreate(t *testing.T) {
	made := func(change func(*provider.Instance)) func(context.Context, provider.Request) (provider.Instance, error) {
		return func(_ context.Context, r provider.Request) (provider.Instance, error) {
			in := provider.Instance{Incarnation: "i-1", Marks: r.Marks, State: provider.Provisioning, Created: time.Now()}
			change(&in)
			return in, nil
		}
	}
	tests := []struct {
		name   string
		create func(context.Context, provider.Request) (provider.Instance, error)
		want   []string
	}{
		{"made", made(func(*provider.Instance) {}), []string{"INFO instance created"}},
		{"made by a cloud whose clock is behind", made(func(in *provider.Instance) { in.Created = t0.Add(-3 * time.Second) }), []string{"INFO instance created"}},
		{"made at an unknown time", made(func(in *provider.Instance) { in.Created = time.Time{} }), []string{"INFO instance created"}},
		{"met: it is old", made(func(in *provider.Instance) { in.Created = t0.Add(-time.Minute) }), []string{"INFO instance met"}},
		{"met: it is from other inputs", made(func(in *provider.Instance) { in.Marks.Hash = "v1-00" }), []string{"INFO instance met", "INFO instance deleted"}},
		{"on its way", made(func(in *provider.Instance) { in.Incarnation = "" }), nil},
		{"failed", func(context.Context, provider.Request) (provider.Instance, error) {
			return provider.Instance{}, &provider.Error{Op: "create", Class: provider.ErrPermanent, Err: errors.New("no such image")}
		}, []string{"WARN create failed"}},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w, log := newWorld(t, declared()), &eventLog{}
				w.reconciler.Logger = slog.New(log)
				w.cloud.create = test.create
				if _, err := w.reconcile(); err != nil {
					t.Fatal(err)
				}
				if diff := cmp.Diff(test.want, log.lines); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
			})
		})
	}
}
