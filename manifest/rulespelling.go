package manifest

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strings"
)

var (
	// looseField matches a word after the first one, with any separators, and its value.
	looseField = regexp.MustCompile(`(?:[,;\s]|\.\w+:)\s*([A-Za-z]+)(?:[\s:=]+([^,]*)|,|$)`)
	// colonField matches a word at the place of a field, with a colon as in YAML, and its value.
	colonField = regexp.MustCompile(`(?:^|,)\s*([A-Za-z]+)\s*:\s*([^,]*)`)
	// unknownField matches any such word after a whole name, except for the scheme of a URL.
	unknownField = regexp.MustCompile(`[.*].*,\s*[\w-]+\s*:([^/]|$)`)
	quotedText   = regexp.MustCompile(`="(\\.|[^"\\])*"`)
	// phrase matches words with only blanks between them, of which the first is no host or pattern.
	phrase = regexp.MustCompile(`^[^.*,;:=\s]+\s[^,;:=]*$`)
)

// isFreeText reports whether the words of a value are no fields, whatever they are. That holds for
// an attribute, and for a name such as "exchange rate api" if the rest of the line has the fields.
func isFreeText(field, value, rest string) bool {
	switch field {
	case "selector":
		return !strings.Contains(value, ",")
	case "name":
		return rest != "" && phrase.MatchString(value)
	}
	return isSign(field)
}

// checkSpelling refuses a value that has swallowed a field without an equals sign. The rule would not do what it says.
func checkSpelling(field, value, rest string) error {
	if isFreeText(field, value, rest) {
		return nil
	}
	if right := rightSpelling(looseField, value); right != "" {
		return fmt.Errorf("a field needs a comma and an equals sign: write NAME,%s", right)
	}
	if field == "name" && unknownField.MatchString(value) {
		return errors.New("want NAME,FIELD=VALUE, with an equals sign; the fields are " + strings.Join(ruleFieldNames(), ", "))
	}
	return nil
}

// spellingWarning is for a valid rule whose name or text looks like a field, which may be intended.
func spellingWarning(line string) string {
	right := rightSpelling(colonField, quotedText.ReplaceAllString(line, "="))
	if right == "" {
		return ""
	}
	return "without an equals sign, a field is read as a part of the name or text: write NAME," + right
}

// rightSpelling returns the first known field that a pattern finds as FIELD=VALUE, or "".
func rightSpelling(pattern *regexp.Regexp, text string) string {
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		if match[2] == "" && match[0][0] != ',' { // the last word of a name, as in "exchange rate"
			continue
		}
		for _, field := range ruleFieldNames() {
			if !strings.EqualFold(field, fromSynonym(match[1])) {
				continue
			}
			value := cmp.Or(match[2], "VALUE")
			if field == "selector" && !strings.Contains(value, "=") {
				value = strings.Replace(value, ":", "=", 1)
			}
			return fmt.Sprintf("%s=%.256s", field, value)
		}
	}
	return ""
}
