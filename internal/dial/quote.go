package dial

import (
	"encoding/base64"
	"html"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// shortestSecret is the least length of a part of a login that a text is unlikely to have by chance.
const shortestSecret = 6

// escaped finds the escapes of URLs, JSON and Go.
var escaped = regexp.MustCompile(`(?:%|\\x|\\u00)[[:xdigit:]]{2}|\\u[[:xdigit:]]{4}|\\[\\"/]`)

// Quotes finds a login in what a proxy has sent. It holds the login in clear, and must not be printed.
type Quotes struct{ spellings []string }

// Quotes returns the spellings of the login and of its parts. With words, those include a password that a site's text may have by
// chance, because it consists of letters.
func (p Proxy) Quotes(words bool) Quotes {
	if p.anonymous() {
		return Quotes{}
	}
	user, password := p.login()
	// A password may have parameters after it, and an error may name only the account in a user name.
	stem, _, _ := strings.Cut(password, "_")
	parts := slices.DeleteFunc(strings.FieldsFunc(user+"-"+password, func(r rune) bool { return r == '-' || r == '_' }), isWordOrNumber)
	var q Quotes
	for _, part := range append(parts, user, password, stem) {
		if len(part) >= shortestSecret && (!isWord(part) || words && (part == password || part == stem)) {
			q.add(part)
		}
	}
	if pair := user + ":" + password; len(pair) >= shortestSecret {
		q.add(pair)
	} else {
		q.spellings = append(q.spellings, strings.ToLower(p.Authorization()))
	}
	return q
}

func (q *Quotes) add(text string) {
	for _, spelling := range [...]string{
		text, strings.ReplaceAll(text, " ", "+"), base64.RawStdEncoding.EncodeToString([]byte(text)), base64.RawURLEncoding.EncodeToString([]byte(text)),
	} {
		q.spellings = append(q.spellings, strings.ToLower(spelling))
	}
}

// In reports whether a text has the login: in any case, in base64, or escaped as in a URL, HTML or JSON.
func (q Quotes) In(text string) bool {
	if len(q.spellings) == 0 {
		return false
	}
	markup := html.UnescapeString(text)
	return q.has(text) || q.has(markup) || q.has(unescape(text)) || q.has(unescape(unescape(markup)))
}

func (q Quotes) has(text string) bool {
	text = strings.ToLower(text)
	return slices.ContainsFunc(q.spellings, func(s string) bool { return strings.Contains(text, s) })
}

// unescape decodes the escapes in a text, and leaves the rest as it is.
func unescape(text string) string {
	return escaped.ReplaceAllStringFunc(text, func(e string) string {
		n, err := strconv.ParseUint(strings.TrimLeft(e, `%\xu`), 16, 16)
		switch {
		case err != nil:
			return e[1:]
		case e[1] == 'u':
			return string(rune(n))
		}
		return string([]byte{byte(n)})
	})
}

func isWord(s string) bool { return strings.TrimFunc(s, unicode.IsLetter) == "" }

func isWordOrNumber(s string) bool { return isWord(s) || strings.TrimFunc(s, unicode.IsDigit) == "" }
