package health

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/proxyfleet/fleet/internal/network/dial"
)

// onlyHTTP2 is the message for a server without HTTP/1.1.
const onlyHTTP2 = "the probe URL speaks only HTTP/2: use one that accepts HTTP/1.1"

// failure is why a probe failed.
type failure struct {
	party   Party
	message string
}

// broken classifies an error in one phase of a probe.
func broken(party Party, doing string, err error) *failure {
	return &failure{party.unlessExplained(err), dial.Describe(doing, err)}
}

// unlessExplained returns p, unless err is a timeout or an exhausted local resource.
func (p Party) unlessExplained(err error) Party {
	switch {
	case dial.IsLocal(err):
		return PartyLocal
	case dial.IsTimeout(err):
		return PartyTimeout
	default:
		return p
	}
}

// dialFailure classifies an error on the way to a destination.
func dialFailure(e *dial.Error, destination string) *failure {
	blame := func(p Party) *failure { return &failure{p.unlessExplained(e.Err), e.Error()} }
	switch {
	case e.Sign == dial.NoTraffic:
		return blame(PartyProxyTraffic)
	case e.Stage == dial.Connecting:
		return blame(PartyDial)
	case e.Stage == dial.Securing:
		return blame(PartyProxyTLS)
	case e.Stage == dial.LoggingIn:
		return blame(PartyProxyAuth)
	case e.Fault() != dial.Refused:
		return blame(PartyProxyProtocol)
	case e.Unreachable():
		return &failure{PartyProxyRefusal, fmt.Sprintf("the proxy cannot reach the probe URL at %s: %v", destination, e)}
	case e.Status != 0 || e.Reply != 0:
		return &failure{PartyProxyRefusal, fmt.Sprintf("the proxy refuses to connect to the probe URL at %s: %v", destination, e)}
	default:
		return blame(PartyProxyProtocol).unanswered(e, destination)
	}
}

// unanswered completes the failure of a request that the proxy answers only after it has connected to the destination.
func (f *failure) unanswered(err error, destination string) *failure {
	if f.party == PartyTimeout || errors.Is(err, io.EOF) {
		f.message += "; the proxy is faulty, or cannot reach the probe URL at " + destination
	}
	return f
}

// isProtocolAlert reports whether the peer supports none of the offered protocols. Package tls does not export the type of a
// received alert, so the texts are compared.
func isProtocolAlert(err error) bool {
	const noApplicationProtocol tls.AlertError = 120
	return dial.IsAlert(err) && strings.HasSuffix(err.Error(), noApplicationProtocol.Error())
}
