package provider

import (
	"crypto/sha256"
	"encoding/base32"
	"strings"
)

// Name returns the name of a proxy's instance at every backend: "proxy-" and 16 characters of [a-z2-7], derived from the fleet ID and
// the proxy's UID. Two fleets never share a name, and a fleet that lost its state finds its instances again.
func Name(fleet, uid string) string {
	sum := sha256.Sum256([]byte(fleet + "\x00" + uid))
	return "proxy-" + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])[:16])
}

// Completes reports whether full is a longer form of id: it ends with '/' and id.
func Completes(full, id string) bool { return id != "" && strings.HasSuffix(full, "/"+id) }
