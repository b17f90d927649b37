package discovery

import (
	"net/http"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
)

func (a *api) getCA(w http.ResponseWriter, _ *http.Request) error {
	if a.CA == "" {
		return NotOffered("this server has no CA, because it inspects no host: start it with --gateway-inspect PATTERN")
	}
	writeJSON(w, http.StatusOK, wire.CA{Certificate: a.CA})
	return nil
}
