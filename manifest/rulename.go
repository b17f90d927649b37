package manifest

import (
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strings"
	"unicode"

	"golang.org/x/net/idna"
	"golang.org/x/net/publicsuffix"
)

// nameWarning returns why clients with their default settings never match the name of a rule, with the name to write, or nil.
func nameWarning(name string) error {
	right := rightNames(name)
	switch lower := strings.ToLower(name); {
	case len(right) == 1 && (right[0] == name || "*."+right[0] == name), ownTarget.MatchString(name) && name == lower:
		return nil
	case ownTarget.MatchString(name):
		return fmt.Errorf("%.256q matches only leases of the API with this spelling; the gateway puts targets into lower case, so write %q", name, lower)
	}
	return fmt.Errorf("%.256q matches only if clients choose their targets themselves; by default they send the registrable domain, so %s",
		name, advice(right))
}

// advice says what to write for some names.
func advice(names []string) string {
	switch len(names) {
	case 0:
		return `write one such as "example.com"`
	case 1:
		return fmt.Sprintf("write %q", names[0])
	}
	return fmt.Sprintf("write one rule for each of %q", names)
}

var (
	// ownTarget matches one word, which is no misspelt domain: a host without one, or a target that clients name.
	ownTarget = regexp.MustCompile(`^[\w-]+$`)
	// beforeHost matches the scheme and the user of a URL, also with a mistyped "://", or a prefix such as "target/".
	beforeHost = regexp.MustCompile(`^(([a-z*][a-z0-9+]*)?[:;]/+|[a-z]*//|https?:|(target|host|domain|site)[:/])?([^/?#]*@)?`)
	// looseDot matches a dot with blanks or further dots beside it.
	looseDot = regexp.MustCompile(`[\s.]*\.[\s.]*`)
)

// rightNames returns the names of the rules that a name stands for. There are several if it is a list.
func rightNames(name string) (names []string) {
	if decoded, err := url.PathUnescape(name); err == nil {
		name = decoded
	}
	name = strings.Map(plainRune, strings.ToLower(name))
	words := strings.FieldsFunc(name, isListSeparator)
	if _, afterFirst, _ := strings.Cut(name, "."); len(words) > 1 && !strings.Contains(afterFirst, ".") || strings.Contains(name, "?") {
		words = []string{strings.Join(words, ".")} // one host, as in "example,com", or a query
	}
	if strings.Contains(name, ";/") || strings.Contains(name, " .") || strings.Contains(name, ". ") {
		words = []string{strings.TrimSpace(name)}
	}
	for _, word := range words {
		if right := rightName(hostOf(word)); right != "" {
			names = append(names, right)
		}
	}
	return names
}

func isListSeparator(r rune) bool { return strings.ContainsRune(" ,;|", r) }

// plainRune drops invisible characters, quotes and the marks of patterns, and replaces the variants of blank and dot.
func plainRune(r rune) rune {
	switch {
	case unicode.IsSpace(r):
		return ' '
	case strings.ContainsRune("。．｡", r):
		return '.'
	case !unicode.IsPrint(r), unicode.Is(unicode.Quotation_Mark, r), strings.ContainsRune("`<>(){}^$\\!+~", r):
		return -1
	}
	return r
}

// hostOf returns the host of a text that may be a URL.
func hostOf(text string) string {
	host := beforeHost.ReplaceAllString(text, "")
	if end := strings.IndexAny(host, "/?#"); end >= 0 {
		host = host[:end]
	}
	if withoutPort, _, err := net.SplitHostPort(host); err == nil {
		host = withoutPort
	}
	return looseDot.ReplaceAllString(strings.Trim(host, "[] "), ".")
}

// rightName returns the name of the rule for a host, which may have wildcards, or "" if there is none.
func rightName(host string) string {
	if host != "" && strings.Trim(host, "*.") == "" {
		return "*"
	}
	host = strings.TrimRight(host, "*")
	rest := strings.Trim(host[strings.LastIndexAny(host, "*%")+1:], ".")
	if _, err := netip.ParseAddr(rest); err == nil || rest == "" {
		return rest
	}
	if strings.Trim(rest, "0123456789.") == "" { // a part of an address
		return ""
	}
	if ascii, err := idna.Lookup.ToASCII(rest); err == nil {
		rest = ascii
	}
	if domain, err := publicsuffix.EffectiveTLDPlusOne(rest); err == nil {
		return domain
	}
	if strings.Contains(strings.TrimRight(host, "."), ".") { // a public suffix, such as co.uk or .com
		return "*." + rest
	}
	return rest
}
