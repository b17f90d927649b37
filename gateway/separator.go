package gateway

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// A user name with a wrong separator is still well formed: its parts become one value, a label, or the beginning of the password.
// The request would be served without what it asks for. Sessions, labels and passwords may have any text, however. So the gateway
// refuses only clear cases, and warns of the others.

const (
	usualName = `(country|region|city|session|target|wait|attr\.[\w.-]+)`
	equals    = `\s*(?:=|＝|%3d)[^=]` // not the padding of base64
	divider   = `(?:[;&|\s，；、]|%2c|%3b|%26|%20)`
)

// These patterns find the clear cases. Their group is the name of the part that has no effect.
var (
	// joinedUsual matches "a-country=US".
	joinedUsual = regexp.MustCompile(`(?i)(?:[^a-z0-9]|%[0-9a-f]{2})` + usualName + equals)
	// joinedOther matches "a;tier=gold", but neither "user-id=7" nor "/search?q=a&page=2".
	joinedOther = regexp.MustCompile(`(?i)^[^=]*?` + divider + `([a-z][\w.-]*)` + equals)
	// joinedCountry matches "a;country-US".
	joinedCountry = regexp.MustCompile(`(?i)` + divider + `(country)[^a-z0-9][a-z]{2}(?:$|[^a-z0-9])`)
	// vendorLabel matches "session-a-country-US" and "me-country-US-session-a", but not "worker-country-us".
	vendorLabel = regexp.MustCompile(`(?i)session[-_].+[-_](country)[-_][a-z]{2}(?:$|[-_])|(country)[-_][a-z]{2}[-_]session[-_].`)
	// leadingUsual matches "country%3DUS" as a label, and "country=US:x" as a password.
	leadingUsual = regexp.MustCompile(`(?i)^` + usualName + equals)
)

// doubtful matches a session, target or label that may hold further parts.
var doubtful = regexp.MustCompile(`(?i)` + equals + `|(?:^|[^a-z0-9])(?:session|country)[^a-z0-9].|[;&|]` + usualName)

const separatorAdvice = "write NAME=VALUE, and separate the parts with commas and no blanks, as in session=a,country=US"

// checkSeparators returns an error if a part of the user name clearly asks for something that the user lacks. It notes a part that
// may do so.
func (u *user) checkSeparators(part string) error {
	name, value, isPair := strings.Cut(part, "=")
	var lost, free bool // free text matches no attribute, so no refusal would reveal the mistake
	switch {
	case !isPair:
		value, free = part, true
		lost = u.lacks(part, leadingUsual, joinedUsual, vendorLabel)
	case name == "session", name == "target":
		free = true
		lost = u.lacks(value, joinedUsual, joinedOther, joinedCountry)
	case !strings.HasPrefix(name, "attr."):
		lost = u.lacks(value, joinedUsual) || strings.ContainsAny(name, ";&|") || name != strings.TrimSpace(name)
	}
	if lost {
		return errors.New(separatorAdvice)
	}
	if free && doubtful.MatchString(value) {
		u.doubtful = part
	}
	return nil
}

// checkPassword returns an error if a password that is no token clearly continues the user name.
func (u *user) checkPassword(password string) error {
	if u.lacks(password, leadingUsual) {
		return fmt.Errorf("a colon ends the user name: %s", separatorAdvice)
	}
	return nil
}

// lacks reports whether a pattern finds a name in a text that no part of the user name has set.
func (u *user) lacks(text string, patterns ...*regexp.Regexp) bool {
	for _, p := range patterns {
		for _, groups := range p.FindAllStringSubmatch(text, -1) {
			if !u.has(strings.ToLower(strings.Join(groups[1:], ""))) {
				return true
			}
		}
	}
	return false
}

func (u *user) has(name string) bool {
	switch name {
	case "session":
		return u.session != ""
	case "target":
		return u.target != ""
	case "wait":
		return u.ownWait
	}
	return u.selector[strings.TrimPrefix(name, "attr.")] != ""
}
