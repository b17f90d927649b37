package health

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"
)

const (
	// exitInterval is the time between two observations of an exit.
	exitInterval = time.Hour
	// exitRetry is the time after a failed observation.
	exitRetry = 5 * time.Minute
	// exitRepeats is how many further requests must agree before an exit counts as constant.
	exitRepeats = 2
	// maxExitBody bounds what is read of the answer of an exit URL.
	maxExitBody = 256
)

// exit is what the engine knows of the address that sites see of a proxy.
type exit struct {
	address  string
	constant bool
	due      time.Time // of the next observation
}

// newExit returns the exit of a target, or nil if none is observed.
func newExit(t *Target, address string) *exit {
	if t.ExitURL == "" {
		return nil
	}
	return &exit{address: address}
}

// observation is the outcome of a request for the exit URL.
type observation struct {
	address  string // empty after a failure
	constant bool
	problem  string
}

// observe requests the exit URL if that is due and the proxy has just relayed an answer. Otherwise it returns nil. An unexpected
// status is enough, because a suspect URL leaves the proxy healthy.
func (e *Engine) observe(ctx context.Context, p *probe, probed Result) *observation {
	if !p.exitDue || !probed.OK && probed.Party != PartyStatus {
		return nil
	}
	t := p.target
	if !slices.ContainsFunc(t.urls(), func(u string) bool { return hostOf(u) == hostOf(t.ExitURL) }) {
		t.TLS = nil // its roots and name are those of another host
	}
	t.URL, t.URLs, t.ExpectedStatus = t.ExitURL, nil, []int{http.StatusOK}
	seen := e.requestExit(ctx, p, t)
	if seen.address != "" && net.ParseIP(t.Host) == nil { // a name often stands for many exits
		seen.constant = e.keepsExit(ctx, p, t, seen.address)
	}
	return seen
}

// keepsExit reports whether further connections have the same exit.
func (e *Engine) keepsExit(ctx context.Context, p *probe, t Target, address string) bool {
	for range exitRepeats {
		again := e.requestExit(ctx, p, t)
		if again.address != address {
			return false
		}
	}
	return true
}

func (e *Engine) requestExit(ctx context.Context, p *probe, t Target) *observation {
	r := e.requestThroughExits(ctx, t)
	p.extraBytes += r.Bytes
	switch address, err := netip.ParseAddr(r.Exit); {
	case !r.OK:
		return &observation{problem: r.Message}
	case err != nil:
		return &observation{problem: "the body of the answer is not an IP address"}
	default:
		return &observation{address: exitOf(address)}
	}
}

// hostOf returns the host of a valid URL.
func hostOf(raw string) string {
	u, _, _ := parseURL(raw)
	return u.Hostname()
}

// recordExit applies an observation, which may be nil. A failed one keeps the last address.
func (e *Engine) recordExit(known *entry, seen *observation, now time.Time) []logLine {
	switch {
	case seen == nil, known.exit == nil:
		return nil
	case seen.address == "":
		known.exit.due = now.Add(exitRetry)
		if !e.noExit.allow() {
			return nil
		}
		return []logLine{{slog.LevelWarn, "exit not observed: check exitURL", []any{"proxy", known.target.key, "message", seen.problem}}}
	case seen.address != known.exit.address, seen.constant != known.exit.constant:
		e.events.push(known.target.key, false)
	}
	*known.exit = exit{address: seen.address, constant: seen.constant, due: now.Add(exitInterval)}
	return nil
}

// exitOf returns the exit that an address belongs to. Sites ban IPv6 by /64, within which a host may change its address. Addresses
// of this host stay apart, because the operator has assigned them to proxies one by one.
func exitOf(address netip.Addr) string {
	if address = address.Unmap(); address.Is4() || isOwn(address) {
		return address.String()
	}
	return netip.PrefixFrom(address, 64).Masked().String()
}

// isOwn reports whether this host can send from an address. The list of interfaces would miss a prefix that is routed to the host.
func isOwn(address netip.Addr) bool {
	conn, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(address, 0)))
	if err == nil {
		_ = conn.Close()
	}
	return err == nil
}

// readExit returns the address that is the whole body, apart from white space, or "".
func readExit(body io.Reader) string {
	text, err := io.ReadAll(io.LimitReader(body, maxExitBody))
	if err != nil || len(text) == maxExitBody { // the start of an address can be another address
		return ""
	}
	address, err := netip.ParseAddr(strings.TrimSpace(string(text)))
	if err != nil || address.Zone() != "" || address.IsUnspecified() || address.IsMulticast() { // a zone is free text
		return ""
	}
	return address.String()
}
