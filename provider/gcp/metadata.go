package gcp

import (
	"fmt"
	"strings"

	"cloud.google.com/go/compute/apiv1/computepb"

	"github.com/proxyfleet/fleet/nocloud"
	"github.com/proxyfleet/fleet/provider"
)

// Compute Engine's limits on the metadata of a machine, in bytes.
const (
	maxValue    = 256 << 10
	maxMetadata = 512<<10 - 1 // "The total size of all keys and values must be less than 512 KB"
)

// metadata returns the instructions for the first boot. Compute Engine has no vendor-data, so the proxy's set-up and the request's
// cloud-init share user-data. On images without cloud-init, such as Google's Debian, the guest agent runs the set-up as a startup
// script.
func (s settings) metadata(r provider.Request) (*computepb.Metadata, error) {
	setup, err := nocloud.VendorData(s.access.Proxy(r))
	if err != nil {
		return nil, err
	}
	return metadataOf([]entry{
		{"startup-script", withoutCloudInit + setup.Reveal() + onceDone},
		{"user-data", strings.ToValidUTF8(nocloud.Combine(setup, r.CloudInit).Reveal(), "\uFFFD")}, // the library sends nothing else
	})
}

const (
	withoutCloudInit = `#!/bin/sh
# For images without cloud-init, which does the same from user-data where it is. Runs at each boot, until it was done once.
if command -v cloud-init >/dev/null || [ -e /var/lib/proxyfleet.done ]; then
	exit 0
fi
`
	onceDone = `
touch /var/lib/proxyfleet.done
`
)

// entry is one value of metadata.
type entry struct{ key, value string }

// metadataOf builds metadata, or returns an error if it exceeds a limit.
func metadataOf(entries []entry) (*computepb.Metadata, error) {
	m := &computepb.Metadata{}
	total := 0
	for _, e := range entries {
		if len(e.value) > maxValue {
			return nil, fmt.Errorf("cloudInit: with what sets up the proxy it has %d bytes, and Compute Engine takes %d", len(e.value), maxValue)
		}
		total += len(e.key) + len(e.value)
		m.Items = append(m.Items, &computepb.Items{Key: new(e.key), Value: new(e.value)})
	}
	if total > maxMetadata {
		return nil, fmt.Errorf("cloudInit: all metadata has %d bytes, and Compute Engine takes %d", total, maxMetadata)
	}
	return m, nil
}
