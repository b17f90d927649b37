package pod_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/pod"
)

const (
	sharedName  = "proxyfleet-pods-fleet-one"
	safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict"
)

// background records what Run and Watch of a provider report.
type background struct {
	states   sync.Map // the last reported one, by UID
	warnings atomic.Int64
}

func (b *background) Write(line []byte) (int, error) {
	b.warnings.Add(1)
	return len(line), nil
}

func (b *background) await(t *testing.T, uid string, want provider.State) {
	t.Helper()
	poll.Until(t, "the watch reports the state", func() bool { got, _ := b.states.Load(uid); return got == want })
}

// start opens the provider with the kubeconfig in its environment, and runs it until the test ends.
func (c *place) start(t *testing.T, settle string) *background {
	t.Helper()
	b := &background{}
	env := provider.Environment{Fleet: "fleet-one", Kubeconfig: kubeconfig(t, c.URL), Logger: slog.New(slog.NewTextHandler(b, nil))}
	config, err := json.Marshal(map[string]any{"namespace": c.namespace, "settle": settle, "disruptionBudget": c.fields["disruptionBudget"]})
	if err != nil {
		t.Fatal(err)
	}
	p, err := pod.New(env, config)
	if err != nil {
		t.Fatal(err)
	}
	c.p = p
	inBackground(t, p.(provider.Runner).Run)
	inBackground(t, func(ctx context.Context) error {
		p.(provider.Watcher).Watch(ctx, func(in provider.Instance) { b.states.Store(in.Marks.UID, in.State) })
		return nil
	})
	return b
}

// inBackground runs a function until stop is called or the test ends.
func inBackground(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return stop
}

func (c *place) create(t *testing.T, uid string) provider.Ref {
	t.Helper()
	r := asked("fleet-one", uid)
	if _, err := c.p.Create(t.Context(), r); err != nil {
		t.Fatal(err)
	}
	return c.ref(r)
}

// minAvailable returns that of the budget, or -1 if none selects the pods.
func (s *server) minAvailable(t *testing.T, namespace string) int {
	budget, err := s.api.PodDisruptionBudgets(namespace).Get(t.Context(), sharedName, metav1.GetOptions{})
	if err != nil || budget.Spec.Selector == nil {
		return -1
	}
	return int(budget.Spec.MinAvailable.IntVal)
}

// evictable counts the pods that kubectl and the autoscaler would evict.
func (c *place) evictable(t *testing.T) (n int) {
	for _, p := range c.pods(t) {
		if owner := metav1.GetControllerOf(&p); owner != nil && owner.Name == sharedName && p.Annotations[safeToEvict] == "true" {
			n++
		}
	}
	return n
}

// testBudget checks, with the documented rights, that existing and new pods get a controller and that the budget follows them.
func testBudget(t *testing.T, s *server) {
	t.Parallel()
	c := s.place(t, nil)
	c.grant(t, documentedRules(t))
	kubelet(t, s.api, c.namespace)
	first := c.create(t, "first")
	b := c.start(t, "3s")
	poll.Until(t, "the pod is adopted", func() bool { return c.evictable(t) == 1 && c.minAvailable(t, c.namespace) == 0 })
	for i := range 10 {
		c.create(t, fmt.Sprint("uid-", i))
	}
	if n := c.evictable(t); n != 11 {
		t.Errorf("%d of 11 pods can be evicted", n)
	}
	poll.Until(t, "the budget grows", func() bool { return c.minAvailable(t, c.namespace) == 9 })

	if err := c.p.Delete(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	b.await(t, "first", provider.Terminating)
	poll.Until(t, "the budget shrinks", func() bool { return c.minAvailable(t, c.namespace) == 8 })
	if n := b.warnings.Load(); n != 0 {
		t.Errorf("%d warnings", n)
	}
}

// ready creates pods, and returns when the provider reports them as Running.
func (c *place) ready(t *testing.T, n int) {
	t.Run("start pods", func(t *testing.T) { // the kubelet ends with it
		kubelet(t, c.api, c.namespace)
		var refs []provider.Ref
		for i := range n {
			refs = append(refs, c.create(t, fmt.Sprint("uid-", i)))
		}
		for _, ref := range refs {
			poll.Until(t, "the pod is Running", func() bool { in, _ := c.p.Get(t.Context(), ref); return in.State == provider.Running })
		}
	})
}

// testBudgetCountsReadyPods checks that the budget counts a pod before it is Running, and never one that is Pending.
func testBudgetCountsReadyPods(t *testing.T, s *server) {
	t.Parallel()
	c := s.place(t, nil)
	c.start(t, "90s")
	poll.Until(t, "a budget exists", func() bool { return c.minAvailable(t, c.namespace) == 0 })
	c.ready(t, 8)
	if n := c.minAvailable(t, c.namespace); n != 7 {
		t.Errorf("minAvailable is %d when 8 pods are Running, want 7", n)
	}
	writes := func() int { return len(c.requests("PATCH /apis/policy/")) }
	for before, i := writes(), 0; i < 2; i++ { // the second write follows a complete one
		c.create(t, fmt.Sprint("pending-", i))
		poll.Until(t, "the budget is written", func() bool { return writes() > before+i })
	}
	if n := c.minAvailable(t, c.namespace); n != 7 {
		t.Errorf("minAvailable is %d beside Pending pods, want 7", n)
	}
}

// testBudgetSetting checks, with the documented rights, that each setting replaces the one before.
func testBudgetSetting(t *testing.T, s *server) {
	t.Parallel()
	c := s.place(t, nil)
	c.grant(t, documentedRules(t))
	c.ready(t, 5)
	for _, step := range []struct {
		budget       any
		minAvailable int
	}{{"none", -1}, {0, 5}, {"50%", 3}, {"none", -1}, {"1%", 4}, {3, 2}, {9, 0}} {
		t.Run(fmt.Sprint(step.budget), func(t *testing.T) {
			c.fields["disruptionBudget"] = step.budget
			c.start(t, "90s")
			poll.Until(t, "the setting applies", func() bool { return c.evictable(t) == 5 && c.minAvailable(t, c.namespace) == step.minAvailable })
		})
	}
}

// testForeignConfigMap checks that pods do not depend on another program's object.
func testForeignConfigMap(t *testing.T, s *server) {
	t.Parallel()
	c := s.place(t, nil)
	foreign := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: sharedName}}
	if _, err := c.api.ConfigMaps(c.namespace).Create(t.Context(), foreign, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	c.create(t, "before")
	b := c.start(t, "3s")
	poll.Until(t, "a warning is logged", func() bool { return b.warnings.Load() == 1 })
	c.create(t, "after")
	if n := c.evictable(t); n != 0 {
		t.Errorf("it owns %d pods", n)
	}
}

// testReleasedRights checks that the Role of the first release costs one warning about the watch and one about drains.
func testReleasedRights(t *testing.T, s *server) {
	t.Parallel()
	c := s.place(t, nil)
	c.grant(t, []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"pods"}, Verbs: []string{"create", "get", "list", "patch", "delete"}},
		{APIGroups: []string{""}, Resources: []string{"secrets"}, Verbs: []string{"create"}},
	})
	kubelet(t, s.api, c.namespace)
	b := c.start(t, "3s")
	ref := c.create(t, "uid-1")
	b.await(t, "uid-1", provider.Running)
	if err := c.p.Delete(t.Context(), ref); err != nil {
		t.Fatal(err)
	}
	b.await(t, "uid-1", provider.Terminating)
	poll.Until(t, "the provider has retried", func() bool { return len(c.requests("GET /api/v1/namespaces/"+c.namespace+"/configmaps")) > 2 })
	if n := b.warnings.Load(); n != 2 {
		t.Errorf("%d warnings, want 2", n)
	}
}
