package listformat

import (
	"errors"
	"regexp"
	"strings"
)

// maxPrefix bounds the cost of the search for a prefix in a long line.
const maxPrefix = 128

var (
	// prefix matches what precedes a proxy that was copied from a script, a settings file or a page.
	// An equals sign alone is not enough, because vendors take options such as country=DE as the user.
	prefix = regexp.MustCompile(`^(` + strings.Join([]string{
		`[^:]*[^\w:.@+-][\w+]+://`,                    // any text, then a URL
		`[^:]*:(//)?[\s"']*(?i:https?|socks\w*)://`,   // a key or a second scheme, then a URL
		`(?i:export\s+|set\s+|env\s+|\$env:)\w+\s*=`,  // an assignment
		`[A-Z\d_]*PROX(Y|IES)[A-Z\d_]*\s*=`,           // a variable
		`((https?|all)_proxy|proxy(_url|_?\d+)?)\s*=`, // a variable in lower case
		`([-*•]|\d+[.)])\s`,                           // an item of a list
		`([^:]*\s)?(-x\s|--proxy[\w-]*[\s=])`,         // a flag
	}, "|") + `)`)

	errPrefix = errors.New("has text before the proxy, such as NAME=: remove it; if it belongs to the login, percent-encode it in scheme://user:pass@host:port")
)

// swallowsPrefix reports whether the login that was read from a text begins with something else.
// Such a line is not repaired: in a file of variables, it may be the URL of a database.
func (f fields) swallowsPrefix(text string) bool {
	const marks = "=/ \t" // each prefix has one
	if !strings.ContainsAny(f.username, marks) && !strings.ContainsAny(f.password, marks) {
		return false
	}
	return prefix.MatchString(text[:min(len(text), maxPrefix)])
}
