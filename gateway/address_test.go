package gateway

import (
	"net"
	"testing"
)

// Only the decision is tested: this gateway has neither a listener nor proxies.
func TestMetadataServiceIsRejectedAndReported(t *testing.T) {
	for _, c := range []struct {
		host, reported string
		allowed        bool
	}{
		{"169.254.169.254", "169.254.169.254", false},
		{"169.254.170.2", "169.254.170.2", false},
		{"fd00:ec2::254", "fd00:ec2::254", false},
		{"Metadata.Google.Internal.", "metadata.google.internal", false},
		{"169.254.1.1", "", false},
		{"metadata.example.com", "", true},
	} {
		var reported string
		g := Gateway{cfg: Config{OnMetadata: func(host string) { reported = host }}}
		if _, err := g.checkAddress(net.JoinHostPort(c.host, "80")); (err == nil) != c.allowed || reported != c.reported {
			t.Errorf("got the error %v and the report %q, want %+v", err, reported, c)
		}
	}
}
