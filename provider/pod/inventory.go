package pod

import (
	"maps"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/provider"
)

// inventory holds the fleet's pods as last seen. It has one writer, and any number of concurrent readers.
type inventory struct {
	updated chan struct{} // holds a token after a write

	mu      sync.Mutex
	present map[string]entry     // by name
	missed  map[string]time.Time // by name: when a pod ceased to be ready, unless it or its successor is ready again
	listed  bool                 // whether a complete list has been stored
}

// entry is what the inventory keeps of a pod.
type entry struct {
	name, version string
	instance      provider.Instance
	ready         bool // a disruption budget counts it as healthy
	adoptable     bool // it has no controller, and neither Create nor a deletion is under way
	annotated     bool // it has a value for safeToEvict
}

func (s settings) entry(pod *corev1.Pod) entry {
	return entry{
		name: pod.Name, version: pod.ResourceVersion, instance: s.instance(pod, time.Now()), ready: ready(pod),
		adoptable: metav1.GetControllerOf(pod) == nil && !gated(pod) && pod.DeletionTimestamp == nil,
		annotated: metav1.HasAnnotation(pod.ObjectMeta, safeToEvict),
	}
}

func newInventory() *inventory {
	return &inventory{updated: make(chan struct{}, 1), present: map[string]entry{}, missed: map[string]time.Time{}}
}

// put stores a pod, and reports whether its state or address changed. A new pod that is Provisioning counts as unchanged, because
// Create has returned it.
func (v *inventory) put(e entry) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.putLocked(e)
}

func (v *inventory) putLocked(e entry) bool {
	last, known := v.present[e.name]
	v.present[e.name] = e
	switch {
	case e.ready:
		delete(v.missed, e.name)
	case last.ready:
		v.missed[e.name] = time.Now()
	case !v.listed: // it may succeed a pod that was evicted before this process began
		v.missed[e.name] = e.instance.Created
	}
	v.notify()
	if !known {
		return e.instance.State != provider.Provisioning
	}
	return last.instance.State != e.instance.State || last.instance.Host != e.instance.Host
}

// remove drops a pod, and returns its instance as Terminating.
func (v *inventory) remove(e entry) provider.Instance {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.removeLocked(e)
}

func (v *inventory) removeLocked(e entry) provider.Instance {
	if v.present[e.name].ready {
		v.missed[e.name] = time.Now()
	}
	delete(v.present, e.name)
	v.notify()
	e.instance.State, e.instance.Host = provider.Terminating, ""
	return e.instance
}

// replace stores a complete list, and returns the instances that changed or disappeared.
func (v *inventory) replace(listed []entry) (changed []provider.Instance) {
	v.mu.Lock()
	defer v.mu.Unlock()
	incarnations := make(map[string]bool, len(listed))
	for _, e := range listed {
		incarnations[e.instance.Incarnation] = true
	}
	for _, e := range v.present {
		if !incarnations[e.instance.Incarnation] {
			changed = append(changed, v.removeLocked(e))
		}
	}
	for _, e := range listed {
		if v.putLocked(e) {
			changed = append(changed, e.instance)
		}
	}
	v.listed = true
	v.notify()
	return changed
}

func (v *inventory) notify() {
	select {
	case v.updated <- struct{}{}:
	default:
	}
}

// expected returns the names of the pods that are ready, or were less than grace ago. It forgets the older ones.
func (v *inventory) expected(grace time.Duration) map[string]bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	maps.DeleteFunc(v.missed, func(_ string, since time.Time) bool { return time.Since(since) >= grace })
	names := make(map[string]bool, len(v.present))
	for name := range v.missed {
		names[name] = true
	}
	for name, e := range v.present {
		if e.ready {
			names[name] = true
		}
	}
	return names
}

// adoptable returns the pods that need a controller.
func (v *inventory) adoptable() []entry {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(v.present)), func(e entry) bool { return !e.adoptable })
}
