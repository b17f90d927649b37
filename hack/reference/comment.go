package main

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
)

// comment is the description of a field.
type comment struct {
	text string
	// subject is the Go name of the field, or empty if the text describes several.
	subject string
}

var (
	marker  = regexp.MustCompile(`(?m)^\+.*$`)
	word    = regexp.MustCompile(`\w+`)
	docLink = regexp.MustCompile(`\[((?:[a-z]+\.)?[A-Z][\w.]*)\]`)
	// goName matches a capitalized word, with what shows that it is an ordinary noun or a part of another name.
	goName = regexp.MustCompile("(\\b(?:[Tt]he|[Aa]n?|one) |[.\"`-])?\\b[A-Z]\\w*(-\\w)?")
	// verb matches the beginning of a comment after its subject, if that can go.
	verb    = regexp.MustCompile(`^ (?:(?:is|are|reports|says) |(?:has|holds) (the |up |all |those )|([a-z]+s ))`)
	maximum = regexp.MustCompile(`\+kubebuilder:validation:(?:Maximum|MaxItems)=(\d{1,6})\n`)
)

// commentsOf returns the comments of the fields of a struct, by their Go names. A field without one shares the last
// comment if that names it.
func commentsOf(object *ast.StructType) map[string]comment {
	all, last := map[string]comment{}, ""
	for _, f := range object.Fields.List {
		if len(f.Names) == 0 {
			continue
		}
		name, text := f.Names[0].Name, strings.TrimSpace(marker.ReplaceAllString(f.Doc.Text()+f.Comment.Text(), ""))
		if text != "" {
			all[name], last = comment{text, name}, name
		} else if shared := (comment{text: all[last].text}); slices.Contains(word.FindAllString(shared.text, -1), name) {
			all[name], all[last] = shared, shared
		}
	}
	return all
}

// prose rewrites a Go comment for readers of JSON or YAML. It drops the subject at the beginning, and gives fields their names there.
func prose(text, subject string, names map[string]string) string {
	text = docLink.ReplaceAllString(oneLine(marker.ReplaceAllString(text, "")), "$1")
	if rest, ok := strings.CutPrefix(text, subject); ok && verb.MatchString(rest) {
		text = verb.ReplaceAllString(rest, "$1$2")
	}
	return goName.ReplaceAllStringFunc(text, func(match string) string {
		if name, ok := names[match]; ok {
			return code(name)
		}
		return match
	})
}

// bounds returns a sentence with the upper limit among the markers of a comment, unless the text states it. Limits of more than
// six digits are only those of the type.
func bounds(text string) string {
	match := maximum.FindStringSubmatch(text)
	if match == nil || match[1] == "65535" || slices.Contains(word.FindAllString(marker.ReplaceAllString(text, ""), -1), match[1]) {
		return ""
	}
	return "At most " + match[1] + "."
}
