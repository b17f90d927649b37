// Package gcptest simulates the part of Compute Engine's REST API that package gcp uses. It validates requests strictly, answers
// with the bodies of the real API, and injects faults on demand. It runs no machines.
//
// A test serves it with package httptest and names its URL as the endpoint of a provider:
//
//	cloud := gcptest.New(gcptest.Config{Project: "my-project"})
//	server := httptest.NewServer(cloud)
//	// providers: [{name: gcp, type: gcp, config: {project: my-project, endpoint: <server.URL>, withoutAuthentication: true, …}}]
//
// Machines and operations are stored as timestamps. The server computes their state for the time of each request, or for an
// earlier time while reads lag. Nothing runs in the background.
package gcptest
