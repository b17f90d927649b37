// Package pod is the provider for Squid pods in a Kubernetes cluster.
//
// It watches the pods, and keeps a ConfigMap as their controller and a PodDisruptionBudget, so that nodes can be drained.
//
// Squid's configuration and password hash are in a Secret that the pod owns. Create makes the pod with a scheduling gate,
// then the Secret, and then removes the gate, so no Secret is ever without an owner. After a crash the
// gate shows that the pod is unfinished: the next Create finishes it, or the fleet deletes it.
//
// docs/providers/pod.md covers set-up and reasons.
package pod
