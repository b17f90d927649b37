package listformat

import (
	"errors"
	"path"
	"regexp"
	"strings"
)

var (
	// joints are what joins proxies on one line. A scheme needs none before it.
	joints = regexp.MustCompile(`(?i)[\s,;|"']+|</?br ?/?>|\\[rn]|((?:https?|socks[45][ah]?)://)`)
	// endsInDomain tells a name from the random text of a password.
	endsInDomain = regexp.MustCompile(`\.[A-Za-z]{2,}$`)

	errOneLine = errors.New("has several proxies: write one on each line; if this is one password, percent-encode it in scheme://user:pass@host:port")
)

// mayHoldSeveral reports whether a user or password has a byte of a joint.
func mayHoldSeveral(s string) bool { return strings.ContainsAny(s, separators+` </\`) }

// part is a proxy that a text between joints may be. A joint within a password leaves only its end before the @.
type part struct {
	fields
	hasAt bool
}

func parsePart(text string) (_ part, ok bool) {
	f, err := parseOne(text)
	p := part{f, strings.Contains(text, "@")}
	return p, err == nil && p.host != "" && p.hasValidPort() && (p.hasAt || p.username != "" || p.isPlausible())
}

// holdsSeveral reports whether a text that passes for one proxy is several: a login would swallow all but the first or the last.
func holdsSeveral(s string) bool {
	var first part
	var certain bool // first is not a user like jo.doe or jo@example.com, with a password that begins with digits
	for i, text := range strings.Fields(joints.ReplaceAllString(s, " $1")) {
		certain = certain || strings.Contains(text, "://")
		switch p, ok := parsePart(text); {
		case !ok:
		case first.host != "" && (certain || p.resembles(first)) && p.follows(first):
			return true
		default:
			first, certain = p, i > 0 || p.password != "" || hostRank(p.host) != domainName
		}
	}
	return false
}

// follows reports whether the part after a proxy is another one, and not the rest of a password.
func (p part) follows(first part) bool {
	switch {
	case p.password != "":
		return true
	case p.hasAt:
		return p.isPlausible() == first.isPlausible()
	}
	return hostRank(p.host) == ipAddress || p.host == "localhost" || endsInDomain.MatchString(p.host)
}

// resembles reports whether two parts look like entries of one list. A mail address may share its last label with any host.
func (p part) resembles(first part) bool {
	return p.host == first.host || (p.port == first.port || !first.hasAt) && path.Ext(p.host) == path.Ext(first.host)
}
