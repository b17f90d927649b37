// Package guides tests what a new user does. It runs the commands of the guides in docs, and builds and installs a release. The
// commands run in namespaces whose only other host is a web site of the test.
package guides
