package backend

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/provider"
)

// Access holds a provider's settings for the clients and destinations of its proxies. See [nocloud.Proxy].
type Access struct {
	Clients, Destinations []netip.Prefix
	MailPorts             bool
}

// Proxy returns the Squid settings for r.
func (a Access) Proxy(r provider.Request) nocloud.Proxy {
	return nocloud.Proxy{
		Name: r.Name, Port: r.Port, Username: r.Credentials.Username, Password: r.Credentials.Password,
		AllowedClients: a.Clients, AllowedDestinations: a.Destinations, AllowMailPorts: a.MailPorts,
	}
}

// Missing returns a permanent error if r lacks zone, machine type or image, or if its proxy would be open to all clients.
func (a Access) Missing(op string, r provider.Request) error {
	var missing []string
	for _, field := range []struct{ name, value string }{
		{"placement.zone", r.Placement.Zone}, {"placement.machineType", r.Placement.MachineType}, {"placement.image", r.Placement.Image},
	} {
		if field.value == "" {
			missing = append(missing, field.name)
		}
	}
	if len(missing) > 0 {
		return provider.Missing(op, strings.Join(missing, ", "))
	}
	if r.Credentials.IsZero() && len(a.Clients) == 0 {
		return provider.Missing(op, "credentials (or allowedClients in the provider's configuration)")
	}
	return nil
}

// Validate returns an error if Squid cannot serve r.
func (a Access) Validate(r provider.Request) error {
	if err := a.Proxy(r).Validate(); err != nil {
		return fmt.Errorf("port or credentials: %w", err)
	}
	return nil
}

// MayExceed reports whether the networks and the cloud-init of r can add more than size bytes to the set-up. If not, Plan need not
// build the documents to measure them: hashing the password is slow, and Plan runs in every pass.
func (a Access) MayExceed(r provider.Request, size int) bool {
	const (
		perClient      = 80
		perDestination = 6 << 10    // cutting one out of the refused networks leaves up to 127 prefixes
		gzipMagic      = "\x1f\x8b" // nocloud.Combine decompresses such a document
	)
	cloudInit := r.CloudInit.Reveal()
	return len(cloudInit)+perClient*len(a.Clients)+perDestination*len(a.Destinations) > size || strings.HasPrefix(cloudInit, gzipMagic)
}
