package gateway

import (
	"errors"
	"regexp"
	"strings"
)

// A user name with a wrong separator is still well formed: its parts become one value, or a label. The request would be served
// without the attributes or the session that it asks for. These patterns find such names.
var (
	// joinedPair matches a further NAME=VALUE within a value, after any separator. Padding of base64 is no pair.
	joinedPair = regexp.MustCompile(`[^A-Za-z0-9].*(=|＝|%3[Dd])[^=]`)
	// joinedWord matches a further part in the style of vendors, after a separator that a name would not have.
	joinedWord = regexp.MustCompile(`(?i)[;&|\s，；](country|region|session|target|wait)([^a-z0-9]|$)`)
	// pairInLabel matches a label with a part in the style of vendors, or with an equals sign that was not decoded.
	pairInLabel = regexp.MustCompile(`(?i)(^|[^a-z0-9])(session|country)[^a-z0-9].|.(＝|%3d).`)
	// pairInPassword matches a password that begins with a part, because a colon has ended the user name.
	pairInPassword = regexp.MustCompile(`^[\w.-]+=[^=:].*:`)
)

var errSeparator = errors.New("separate the parts with commas and no blanks, as in session=a,country=US")

// checkSeparators returns an error if a part of a user name seems to hold several. A name with attr. is taken as it is, because
// attributes may have any text.
func checkSeparators(name, value string) error {
	if joinedPair.MatchString(value) || joinedWord.MatchString(value) || strings.ContainsAny(name, ";&| \t") {
		if !strings.HasPrefix(name, "attr.") {
			return errSeparator
		}
	}
	return nil
}

// checkLabel returns an error if a label, which has no effect, seems to be meant to have one.
func checkLabel(label string) error {
	if pairInLabel.MatchString(label) {
		return errors.New("a part without = has no effect: write NAME=VALUE, and separate the parts with commas, as in session=a,country=US")
	}
	return nil
}
