// Package pod is the provider for Squid pods in a Kubernetes cluster.
//
// It watches the pods, and keeps a ConfigMap as their controller and a PodDisruptionBudget, so that nodes can be drained.
//
// Squid's configuration and password hash are in a Secret that the pod owns. Create makes the pod with a scheduling gate,
// then the Secret, and then removes the gate, so no Secret is ever without an owner. After a crash the
// gate shows that the pod is unfinished: the next Create finishes it, or the fleet deletes it.
//
// docs/providers/pod.md covers set-up and reasons.
//
// # Instances
//
// An ID is namespaces/NAMESPACE/pods/NAME, and the incarnation is the pod's UID. If the watch has missed a deletion, or the namespace
// was edited, the successor waits until Settle has passed since the last create.
//
// After a change of the namespace, the fleet keeps managing the old pods as long as it has access to them. Garbage collection covers
// only the new namespace.
//
// # Drains
//
// A proxy is offered once the budget counts its pod, or after 10 seconds. The budget counts a pod for twice Settle after it is gone or
// no longer ready, so a drain waits that long for a successor that finds no node. The providers of one fleet in one namespace share
// the budget, and need the same DisruptionBudget.
package pod
