package controller

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/proxyfleet/fleet/api/v1alpha1"
	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/pool"
	"github.com/proxyfleet/fleet/proxy"
)

// emit queues Events about a pool or a source. It does not block.
func (o *owners) emit(w *wire, list []event) {
	o.events.emitAbout(&corev1.ObjectReference{APIVersion: v1alpha1.GroupVersion().String(), Kind: o.kind,
		Namespace: w.Namespace, Name: w.Name, UID: w.UID, ResourceVersion: w.ResourceVersion}, list)
}

// poolEvents returns the Events for a change of a pool's status: a new size, a new limit, and the end of all limits. Members have
// their own Events.
func poolEvents(was, now pool.Status) (list []event) {
	if was.Desired != now.Desired {
		list = append(list, event{corev1.EventTypeNormal, "Resized", fmt.Sprintf("the desired size changed from %d to %d", was.Desired, now.Desired)})
	}
	switch old, limit := was.Condition(pool.Limited), now.Condition(pool.Limited); {
	case limit.Status == proxy.True && limit.Reason != old.Reason:
		list = append(list, event{corev1.EventTypeWarning, limit.Reason, limit.Message})
	case limit.Status == proxy.False && old.Status == proxy.True:
		list = append(list, event{corev1.EventTypeNormal, limit.Reason, "the limit " + old.Reason + " no longer applies"})
	}
	return list
}

// sourceEvents returns the Event for a change of a source's status: a new problem, its end, or a list of another length.
func sourceEvents(was, now listsource.Status) []event {
	switch {
	case now.Problem != "" && now.Problem != was.Problem:
		return []event{{corev1.EventTypeWarning, "ListNotApplied", now.Problem}}
	case now.Problem == "" && (was.Problem != "" || was.Entries != now.Entries):
		return []event{{corev1.EventTypeNormal, "ListApplied", fmt.Sprintf("entries in use: %d, before: %d", now.Entries, was.Entries)}}
	}
	return nil
}
