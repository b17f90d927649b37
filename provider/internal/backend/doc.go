// Package backend has what the providers share that create virtual machines through an HTTP API: validation, the settings of the
// proxy, the transport, accounts and errors.
package backend
