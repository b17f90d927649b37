package dial

import (
	"encoding/base64"
	"html"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// shortestSecret is the least length of a part of a login that a text is unlikely to have by chance.
const shortestSecret = 6

// Quotes finds a login in what a proxy has sent. It holds the login in clear, and must not be printed.
type Quotes struct{ spellings []string }

// Quotes returns the spellings of the login and of its parts. With words, those include a password that a site's text may have by
// chance, because it consists of letters. A part that is in known, such as the name of a session, is no secret unless it is the password.
func (p Proxy) Quotes(words bool, known string) Quotes {
	if p.anonymous() {
		return Quotes{}
	}
	user, password := p.login()
	// A password may have parameters after it, and an error may name only the account in a user name.
	stem, _, _ := strings.Cut(password, "_")
	parts := slices.DeleteFunc(strings.FieldsFunc(user+"-"+password, func(r rune) bool { return r == '-' || r == '_' }), isWordOrNumber)
	parts = slices.DeleteFunc(append(parts, user), func(part string) bool { return strings.Contains(known, part) })
	var q Quotes
	for _, part := range append(parts, password, stem) {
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
		if spelling = strings.ToLower(spelling); !slices.Contains(q.spellings, spelling) {
			q.spellings = append(q.spellings, spelling)
		}
	}
}

// In reports whether a text has the login: in any case, in base64, or escaped as in a URL, HTML or JSON.
func (q Quotes) In(text string) bool {
	if len(q.spellings) == 0 {
		return false
	}
	markup := html.UnescapeString(text)
	return slices.ContainsFunc(slices.Compact([]string{text, unescape(text), markup, unescape(unescape(markup))}), q.has)
}

func (q Quotes) has(text string) bool {
	text = strings.ToLower(text)
	return slices.ContainsFunc(q.spellings, func(s string) bool { return strings.Contains(text, s) })
}

// unescape decodes the escapes of URLs, JSON and Go in a text, and leaves the rest as it is. It runs on the error pages of all
// sites, for which a regular expression is too slow.
func unescape(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	for i := strings.IndexAny(text, `%\`); i >= 0; i = strings.IndexAny(text, `%\`) {
		b.WriteString(text[:i])
		text = writeEscape(&b, text[i:])
	}
	b.WriteString(text)
	return b.String()
}

// writeEscape writes the meaning of the escape with which a text begins, or else its first byte. It returns the rest.
func writeEscape(b *strings.Builder, text string) (rest string) {
	for _, form := range [...]struct {
		prefix string
		digits int
	}{{"%", 2}, {`\x`, 2}, {`\u`, 4}} {
		digits, ok := strings.CutPrefix(text, form.prefix)
		if !ok || len(digits) < form.digits {
			continue
		}
		switch n, err := strconv.ParseUint(digits[:form.digits], 16, 16); {
		case err != nil:
			continue
		case form.digits == 2:
			b.WriteByte(byte(n))
		default:
			b.WriteRune(rune(n))
		}
		return digits[form.digits:]
	}
	if len(text) > 1 && text[0] == '\\' && strings.ContainsAny(text[1:2], `\"/`) {
		text = text[1:]
	}
	b.WriteByte(text[0])
	return text[1:]
}

func isWord(s string) bool { return strings.TrimFunc(s, unicode.IsLetter) == "" }

func isWordOrNumber(s string) bool { return isWord(s) || strings.TrimFunc(s, unicode.IsDigit) == "" }
