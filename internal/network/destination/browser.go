package destination

import (
	"slices"
	"strings"
)

// IsBrowserService reports whether a browser may call a host by itself, for its maker's updates, accounts and lists.
func IsBrowserService(host string) bool {
	host = "." + Canonical(host)
	return slices.ContainsFunc([]string{
		".google.com", ".googleapis.com", ".gvt1.com", ".gstatic.com", ".clients2.googleusercontent.com",
		".services.mozilla.com", ".telemetry.mozilla.org", ".cdn.mozilla.net", ".detectportal.firefox.com", ".edge.microsoft.com",
	}, func(suffix string) bool { return strings.HasSuffix(host, suffix) })
}
