// Package page renders the status pages of package discovery: that of the fleet, those of a proxy and a target, and that of an error. It
// formats the facts that it is given, and knows no route and no token.
package page
