package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/proxyfleet/fleet/internal/testbed/cluster"
	"github.com/proxyfleet/fleet/internal/testbed/kubeclient"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/proxy"
)

// testCluster is the API server of most tests: each begins on one without proxies and Secrets.
var testCluster = sync.OnceValues(func() (*cluster.Cluster, error) {
	return startCluster(context.Background())
})

// startCluster starts an API server that knows the objects of this project.
func startCluster(ctx context.Context) (*cluster.Cluster, error) {
	c, err := cluster.Start(ctx, cluster.Config{})
	if err != nil {
		return nil, err
	}
	_, err = c.Kubectl(ctx, "apply", "--filename=../api/v1alpha1/crds/crawl.example.com_proxies.yaml",
		"--filename=../api/v1alpha1/crds/crawl.example.com_providerhealths.yaml", "--filename=../api/v1alpha1/crds/crawl.example.com_proxypools.yaml",
		"--filename=../api/v1alpha1/crds/crawl.example.com_proxysources.yaml")
	for _, namespace := range []string{"crawl", "other"} {
		if err == nil {
			_, err = c.Kubectl(ctx, "create", "namespace", namespace)
		}
	}
	if err == nil {
		err = c.AwaitCRDs(ctx)
	}
	return c, err
}

func TestMain(m *testing.M) {
	code := m.Run()
	if c, err := testCluster(); err == nil {
		c.Close()
	}
	os.Exit(code)
}

// sharedCluster returns the cluster of most tests, emptied.
func sharedCluster(t testing.TB) *cluster.Cluster {
	t.Helper()
	testenv.Long(t)
	c, err := testCluster()
	testenv.Check(t, err)
	empty(t, restOf(t, c.Kubeconfig()))
	return c
}

// ownCluster returns a cluster that the test may stop and break.
func ownCluster(t testing.TB) *cluster.Cluster {
	t.Helper()
	testenv.Long(t)
	c, err := startCluster(t.Context())
	if c != nil {
		t.Cleanup(c.Close)
	}
	testenv.Check(t, err)
	return c
}

func restOf(t testing.TB, kubeconfig string) *rest.Config {
	t.Helper()
	cfg, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	cfg.QPS = -1
	return cfg
}

// empty removes all that tests leave.
func empty(t testing.TB, cfg *rest.Config) {
	t.Helper()
	s := newStore(t, Config{REST: cfg})
	testenv.Check(t, s.proxies.Delete().Namespace("crawl").Resource("proxies").Do(t.Context()).Error()) // one request for most
	all, _, err := s.list(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range all {
		if err := s.Delete(t.Context(), o.key()); err != nil {
			t.Fatal(err)
		}
		if len(o.Finalizers) > 0 {
			_, err := s.patch(t.Context(), o.key(), "", patch{"metadata": patch{"finalizers": nil}})
			if err != nil && !errors.Is(err, proxy.ErrNotFound) {
				t.Fatal(err)
			}
		}
	}
	for _, namespace := range []string{"crawl", "other"} {
		err := kubeclient.New(t, cfg).Secrets(namespace).DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func newStore(t testing.TB, cfg Config) *Store {
	t.Helper()
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// runStore runs a store until the test or stop ends, and waits until it can answer.
func runStore(t testing.TB, cfg Config) (s *Store, stop func()) {
	t.Helper()
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.NewTextHandler(t.Output(), nil))
	}
	s = newStore(t, cfg)
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context())) // it must outlast a fleet that ends with the test
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("Run: %v", err)
		}
	})
	t.Cleanup(stop)
	limited, done := context.WithTimeout(t.Context(), poll.Patience)
	defer done()
	if err := s.Synced(limited); err != nil {
		t.Fatal(err)
	}
	return s, stop
}

// declarer is a store through which a test acts as a user.
type declarer struct{ *Store }

// secretWriter changes Secrets with the API server.
type secretWriter struct {
	t testing.TB
	s *Store
}

func (w secretWriter) Set(namespace, name string, to proxy.Secret) {
	w.t.Helper()
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: to.Labels}, Data: map[string][]byte{}}
	for k, v := range to.Data {
		secret.Data[k] = []byte(v.Reveal())
	}
	_, err := kubeclient.New(w.t, w.s.cfg.REST).Secrets(namespace).Update(w.t.Context(), secret, metav1.UpdateOptions{})
	if apierrors.IsNotFound(err) {
		_, err = kubeclient.New(w.t, w.s.cfg.REST).Secrets(namespace).Create(w.t.Context(), secret, metav1.CreateOptions{})
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w secretWriter) Remove(namespace, name string) {
	w.t.Helper()
	err := kubeclient.New(w.t, w.s.cfg.REST).Secrets(namespace).Delete(w.t.Context(), name, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		w.t.Fatal(err)
	}
}

// key names a proxy of most tests.
func key(name string) proxy.Key { return proxy.Key{Namespace: "crawl", Name: cmp.Or(name, "a")} }

// external is a spec that needs nothing.
func external() proxy.Declaration {
	return proxy.Declaration{Spec: proxy.Spec{Mode: proxy.External, Endpoint: &proxy.Endpoint{Scheme: proxy.HTTP, Host: "proxy.example", Port: 3128}}}
}

func numbered(i int) proxy.Key { return key(fmt.Sprintf("p-%04d", i)) }
