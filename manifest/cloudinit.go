package manifest

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/proxyfleet/fleet/proxy"
)

var errNoHeader = errors.New(`has no header that cloud-init knows, so it is ignored: begin it with "#cloud-config", or a script with "#!/bin/sh"`)

// warnOfCloudInit warns of the user data that cloud-init would ignore.
func (b *builder) warnOfCloudInit() {
	var keys []proxy.Key
	for k, d := range b.set.Proxies {
		if b.set.lacksHeader(k.Namespace, d.Spec.CloudInit) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, proxy.Key.Compare)
	for _, k := range keys {
		b.warnings.add(b.set.places[k], fmt.Errorf("spec.cloudInit: %w", errNoHeader))
	}
	for _, k := range slices.SortedFunc(maps.Keys(b.set.Pools), proxy.Key.Compare) {
		if b.set.lacksHeader(k.Namespace, b.set.Pools[k].Template.CloudInit) {
			b.warnings.add(b.claimed["ProxyPool "+k.String()], fmt.Errorf("spec.template.cloudInit: %w", errNoHeader))
		}
	}
}

func (s *Set) lacksHeader(namespace string, c *proxy.CloudInit) bool {
	if c == nil {
		return false
	}
	data := c.Inline
	if r := c.SecretRef; r != nil {
		data = s.Secrets[proxy.Key{Namespace: namespace, Name: r.Name}].Data[r.Key].Reveal()
	}
	return data != "" && !hasHeader(data)
}

// hasHeader reports whether user data is compressed, is a MIME message, or begins as one of cloud-init's formats. As there, case and
// leading space do not matter.
func hasHeader(data string) bool {
	const gzipMagic, searched = "\x1f\x8b", 4096
	head := strings.ToLower(strings.TrimSpace(data[:min(len(data), searched)]))
	headers := []string{"#!", "#cloud-config", "#cloud-boothook", "#include", "#part-handler", "## template: jinja", "content-type: multipart/"}
	return strings.HasPrefix(data, gzipMagic) || strings.Contains(head, "mime-version:") ||
		slices.ContainsFunc(headers, func(h string) bool { return strings.HasPrefix(head, h) })
}
