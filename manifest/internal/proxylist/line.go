package proxylist

import (
	"errors"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
)

const hostAndPort = `(\[[^\]]+\]|[-\w.]+):(\d+)`

var (
	schemePrefix    = regexp.MustCompile(`^(\w+)://`)
	hostFirst       = regexp.MustCompile(`^` + hostAndPort + `(?:/|:([^:]*):(.*))?$`)
	hostLast        = regexp.MustCompile(`^([^:]*)(?::(.*))?@` + hostAndPort + `/?$`)
	trailingComment = regexp.MustCompile(`\s#.*`)

	errForm      = errors.New("must be host:port, host:port:user:pass, user:pass@host:port or scheme://user:pass@host:port; CSV needs a header such as host,port")
	errAmbiguous = errors.New("has two parts that look like host:port: write scheme://user:pass@host:port")
)

// parseLine parses a line that is not a row of a table.
func parseLine(line string) (fields, error) {
	if strings.Contains(line, "#") {
		line = trailingComment.ReplaceAllString(line, "")
	}
	if line = trim(line); strings.HasPrefix(line, `"`) { // a spreadsheet with one column
		if cells, err := splitRow(nil, line, ','); err == nil && len(cells) == 1 {
			line = cells[0]
		}
	}
	return parseAddress(line)
}

// parseAddress parses a proxy in one of the forms that errForm names. Only the credentials of a URL are percent-decoded.
func parseAddress(s string) (fields, error) {
	var first, last fields
	scheme := ""
	if m := schemePrefix.FindStringSubmatch(s); m != nil {
		scheme, s = m[1], s[len(m[0]):]
	}
	if m := hostFirst.FindStringSubmatch(s); m != nil {
		first = fields{scheme: scheme, host: m[1], port: m[2], username: m[3], password: m[4]}
	}
	if !strings.Contains(s, "@") { // saves the slowest expression
		return choose(first, last)
	}
	if m := hostLast.FindStringSubmatch(s); m != nil {
		last = fields{scheme: scheme, host: m[3], port: m[4], username: m[1], password: m[2]}
	}
	if scheme != "" && hostRank(last.host) >= max(hostRank(first.host), singleLabel) {
		last.username, last.password = unescape(last.username), unescape(last.password)
		return last, nil
	}
	return choose(first, last)
}

// choose returns the reading of a line whose host is more plausible. It refuses to guess, because a misread line would send
// a password to a DNS server.
func choose(a, b fields) (fields, error) {
	if hostRank(a.host) < hostRank(b.host) {
		a, b = b, a
	}
	rank := hostRank(a.host)
	swapped := hostRank(a.username) > rank && hostFirst.MatchString(a.username+":"+a.password)
	switch {
	case rank == noHost:
		return fields{}, errForm
	case rank == hostRank(b.host), swapped:
		return fields{}, errAmbiguous
	}
	return a, nil
}

// The ranks of hosts, from the least plausible.
const (
	noHost = iota
	singleLabel
	domainName
	ipAddress
)

func hostRank(host string) int {
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	switch {
	case err == nil:
		return ipAddress
	case strings.Contains(host, "."):
		return domainName
	case host != "":
		return singleLabel
	}
	return noHost
}

// unescape decodes percent-encoding. Text with a % that begins no escape was not encoded, and stays as it is.
func unescape(s string) string {
	if decoded, err := url.PathUnescape(s); err == nil {
		return decoded
	}
	return s
}
