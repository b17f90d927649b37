package reconcile

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"go.opentelemetry.io/otel/trace/noop"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// BenchmarkReconcile makes passes that find everything as it should be: over an instance that runs and is healthy, and over
// an endpoint.
func BenchmarkReconcile(b *testing.B) {
	endpoint := proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "192.0.2.9", Port: 3128}}
	specs := []struct {
		name string
		spec proxy.Spec
	}{
		{"managed", proxy.Spec{Provider: "machines"}},
		{"managed with credentials", proxy.Spec{Provider: "machines", Credentials: &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: "login"}}}},
		{"external", endpoint},
	}
	for _, s := range specs {
		b.Run(s.name, func(b *testing.B) {
			store := proxy.NewMemory(proxy.MemoryConfig{Fleet: "test", Secrets: anyLogin{}})
			r := &Reconciler{Fleet: "test", Store: store, Hasher: hasher, Intervals: Intervals{}.WithDefaults(), Health: allHealthy{},
				Providers: map[string]provider.Provider{"machines": &machines{made: map[string]provider.Instance{}}},
				Logger:    slog.New(slog.DiscardHandler), Tracer: noop.NewTracerProvider().Tracer("")}
			if _, err := store.Put(b.Context(), one, proxy.Declaration{Spec: s.spec}, "bench"); err != nil {
				b.Fatal(err)
			}
			pass := func() {
				if _, err := r.Reconcile(b.Context(), one); err != nil {
					b.Fatal(err)
				}
			}
			for range 3 {
				pass()
			}
			before, err := store.Get(b.Context(), one)
			if err != nil || before.Status.Phase != proxy.Ready {
				b.Fatalf("not steady: %+v, %v", before, err)
			}
			b.ReportAllocs()
			for b.Loop() {
				pass()
			}
			if after, err := store.Get(b.Context(), one); err != nil || after.Version != before.Version {
				b.Fatalf("the passes wrote: %+v, %v", after, err)
			}
		})
	}
}

// BenchmarkHash hashes the inputs of one proxy, for the first time and then again.
func BenchmarkHash(b *testing.B) {
	in := proxy.Inputs{Username: secret.New("user"), Password: secret.New("password")}
	spec := proxy.Spec{Provider: "cloud"}
	b.Run("first", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			NewHasher("test").Hash(fmt.Sprint(i), spec, in)
		}
	})
	b.Run("again", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			hasher.Hash("uid-1", spec, in)
		}
	})
}

// anyLogin has the same credentials under every name.
type anyLogin struct{ proxy.Secrets }

func (anyLogin) Get(context.Context, string, string) (proxy.Secret, error) {
	return proxy.Secret{Labels: map[string]string{proxy.CredentialsLabel: "true"},
		Data: map[string]secret.Text{"username": secret.New("user"), "password": secret.New("password")}}, nil
}
