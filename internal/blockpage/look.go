package blockpage

import (
	"bytes"
	"cmp"
	"hash/fnv"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/net/html"

	"github.com/proxyfleet/fleet/traffic"
)

const (
	// SmallPage is the size of the largest page that can be suspected, before and after decompression.
	SmallPage = 32 << 10
	// maxText is the most visible text that such a page has, and shellText the most that the shell of an application has.
	maxText, shellText = 1500, 80
	// maxQuote bounds what is kept of a title or a path, in bytes.
	maxQuote = 100
)

// Look is what a [Watch] needs to know of an answer. The zero value is an ordinary page.
type Look struct {
	// fingerprint is equal for answers that are the same but for their IDs. It is 0 if the answer is too large for a block page.
	fingerprint uint64
	repute      repute
	login       bool // it asks for a password
	byTitle     bool // suspect.Text is made of the title
	suspect     traffic.Suspect
}

// repute is what the words of an answer suggest.
type repute int

const (
	neutral  repute = iota
	innocent        // a login, a missing page or the shell of an application
	alarming
)

// IsLarge reports whether the first [SmallPage] bytes of a body show, without decompression, that it is too large for a block page.
func IsLarge(h http.Header, body []byte) bool {
	return len(body) >= SmallPage || h.Get("Content-Encoding") != "" && len(body) >= SmallPage/2
}

// LookAtPage describes a page by the first [SmallPage] bytes of its body, as the site has sent them.
func LookAtPage(resp *http.Response, body []byte) Look {
	decoded := decode(resp.Header, body, SmallPage)
	p := read(decoded)
	l := Look{suspect: traffic.Suspect{Status: resp.StatusCode, Title: quote(p.title)}}
	l.login = p.password
	if len(body) >= SmallPage || len(decoded) >= SmallPage || len(p.text) > maxText {
		return l
	}
	l.suspect.Text, l.byTitle = p.titleSign(decoded), true
	words := p.title + " " + p.text
	switch phrase := find(words, alarmingPhrases()); {
	case p.password:
		l.repute = innocent
	case phrase != "":
		if l.repute, words = alarming, p.title+phrase; bytes.Contains(decoded, []byte(phrase)) && find(p.title, alarmingPhrases()) == "" {
			l.suspect.Text, l.byTitle = phrase, false // the title may be that of the whole site
		}
	case find(words, innocentPhrases()) != "", p.text == "", p.script && len(p.text) <= shellText:
		l.repute = innocent
	}
	l.fingerprint = fingerprintOf(words)
	return l
}

// LookAtRedirect describes a redirect.
func LookAtRedirect(status int, to *url.URL) Look {
	path, l := cmp.Or(to.EscapedPath(), "/"), Look{}
	switch {
	case path == "/", find(path, []string{"login", "logon", "signin", "sign-in", "sign_in", "auth", "sso", "account", "session", "404", "found"}) != "":
		l.repute = innocent
	case find(path, []string{"captcha", "/sorry/", "/blocked", "denied", "ratelimit", "rate-limit"}) != "":
		l.repute, path = alarming, beforeID(path)
	}
	l.fingerprint, l.suspect = digest(to.Host+path), traffic.Suspect{Status: status, Redirect: quote(path)}
	return l
}

// alarmingPhrases returns what block pages commonly say, and other small pages hardly ever.
func alarmingPhrases() []string {
	return []string{
		"you are human", "you are a human", "you're human", "are you human", "are you a human", "are you a robot", "not a robot", "robot check",
		"robot or human", "human verification", "access denied", "has been denied", "been blocked", "request blocked", "request rejected",
		"unusual traffic", "unusual activity", "too many requests", "rate limit exceeded", "just a moment", "attention required",
		"checking your browser", "pardon our interruption", "security check", "the captcha", "this captcha",
	}
}

func innocentPhrases() []string {
	return []string{"not found", "404", "not exist", "no longer", "no results", "expired", "removed", "log in", "login", "sign in", "loading"}
}

// find returns the first of some phrases in lower case that a text has, as the text spells it, or "".
func find(text string, phrases []string) string {
	lower := []byte(text)
	for i, c := range lower { // unlike strings.ToLower, this keeps the positions
		if 'A' <= c && c <= 'Z' {
			lower[i] += 'a' - 'A'
		}
	}
	for _, phrase := range phrases {
		if i := bytes.Index(lower, []byte(phrase)); i >= 0 {
			return text[i : i+len(phrase)]
		}
	}
	return ""
}

// page is what a reader sees of a document.
type page struct {
	title, text      string
	rawTitle         string // as the document spells it
	script, password bool
}

// read stops once the text is too long for a block page.
func read(document []byte) (p page) {
	z, inside := html.NewTokenizer(bytes.NewReader(document)), ""
	for len(p.text) <= maxText {
		switch z.Next() {
		case html.ErrorToken:
			return p
		case html.StartTagToken, html.SelfClosingTagToken:
			name, _ := z.TagName()
			inside = string(name)
			p.script = p.script || inside == "script"
			p.password = p.password || inside == "input" && bytes.Contains(z.Raw(), []byte("password"))
		case html.TextToken:
			if inside == "title" && p.title == "" {
				p.rawTitle = strings.TrimSpace(string(z.Raw()))
			}
			p.add(inside, z.Text())
		default:
			inside = ""
		}
	}
	return p
}

func (p *page) add(element string, text []byte) {
	if element == "script" || element == "style" || element == "noscript" {
		return
	}
	words := strings.Join(strings.Fields(string(text[:min(len(text), 4*maxText)])), " ")
	if element == "title" {
		p.title = cmp.Or(p.title, words)
	} else if words != "" {
		p.text += words + " "
	}
}

// titleSign returns a text that marks the document by its title, or "". A short title may occur in any page, so it gets its tags.
func (p *page) titleSign(document []byte) string {
	const distinctWords = 3
	switch tagged := "<title>" + p.rawTitle + "</title>"; {
	case p.rawTitle == "", quote(p.rawTitle) != p.rawTitle:
		return ""
	case len(words(p.title)) < distinctWords && find(p.title, alarmingPhrases()) == "" && bytes.Contains(document, []byte(tagged)):
		return tagged
	}
	return strings.Clone(p.rawTitle)
}

func words(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) })
}

// isID reports whether a word looks like the ID of a request.
func isID(word string) bool { return len(word) >= 8 && strings.ContainsAny(word, "0123456789") }

func fingerprintOf(text string) uint64 {
	return digest(strings.Join(slices.DeleteFunc(words(text), isID), " "))
}

// beforeID cuts a path before its first ID, unless that leaves too little to tell it from others.
func beforeID(path string) string {
	for _, word := range words(path) {
		if before, _, _ := strings.Cut(path, word); isID(word) && len(before) > 1 {
			return before
		}
	}
	return path
}

func digest(text string) uint64 {
	h := fnv.New64a()
	_, _ = io.WriteString(h, text)
	return h.Sum64()
}

// quote returns the beginning of a text of a site, up to any character that is not printable.
func quote(text string) string {
	for i, r := range text {
		if i >= maxQuote || r == unicode.ReplacementChar || !unicode.IsPrint(r) {
			return strings.Clone(text[:i])
		}
	}
	return strings.Clone(text)
}
