package destination

import (
	"net/netip"
	"slices"
)

// credentialEndpoints are the further addresses at which cloud SDKs ask for credentials.
var credentialEndpoints = [...]netip.Addr{
	netip.MustParseAddr("169.254.169.254"), // most clouds
	netip.MustParseAddr("169.254.170.2"),   // Amazon ECS
	netip.MustParseAddr("169.254.170.23"),  // EKS Pod Identity
	netip.MustParseAddr("fd00:ec2::23"),
}

// IsMetadata reports whether a host is the name or address of a cloud's metadata service.
func IsMetadata(host string) bool {
	if a, err := netip.ParseAddr(host); err == nil {
		return slices.Contains(metadata[:], a) || slices.Contains(credentialEndpoints[:], a)
	}
	name := Canonical(host)
	return name == "metadata.google.internal" || name == "metadata.goog"
}
