// Package controller joins a fleet to a Kubernetes cluster. [Store] keeps the records of proxies as Proxy objects, an [Elector]
// elects the leader, and a [HealthWriter] publishes the results of provider checks as ProviderHealth objects.
//
// The package has no state machine. The reconciler relies only on the contract of [proxy.Store], which package storetest verifies
// against a real API server.
package controller
