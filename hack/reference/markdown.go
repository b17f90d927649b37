package main

import (
	"regexp"
	"strings"
)

// table returns a table and a blank line, or nothing if there are no rows.
func table(rows [][]string, header ...string) string {
	if len(rows) == 0 {
		return ""
	}
	var text strings.Builder
	text.WriteString("| " + strings.Join(header, " | ") + " |\n" + strings.Repeat("|---", len(header)) + "|\n")
	for _, cells := range rows {
		for _, cell := range cells {
			text.WriteString(strings.TrimRight("| "+strings.ReplaceAll(cell, "|", `\|`), " ") + " ")
		}
		text.WriteString("|\n")
	}
	return text.String() + "\n"
}

func code(text string) string { return "`" + text + "`" }

var notInAnchor = regexp.MustCompile(`[^a-z0-9_-]`)

// link returns a link to a heading of the same page.
func link(text, heading string) string {
	return "[" + text + "](#" + notInAnchor.ReplaceAllString(strings.ToLower(strings.ReplaceAll(heading, " ", "-")), "") + ")"
}

// special matches, in this order: code, quotations, URLs, flags, names with underscores, and characters that Markdown would interpret.
var special = regexp.MustCompile("`[^`]*`" + `|"[^"]*"|\bhttps?://[\w./:-]*\w|\B--[a-z][a-z-]*|\b[a-zA-Z]+_[\w*]+|[*<]`)

// markdown turns plain text into Markdown. Quotations become code. "true" and "" keep their quotes, which YAML and shells need.
func markdown(text string) string {
	return special.ReplaceAllStringFunc(text, func(match string) string {
		switch {
		case len(match) == 1:
			return `\` + match
		case match[0] == '`':
			return match
		case match == `"true"` || match == `""`:
			return code(match)
		}
		return code(strings.Trim(match, `"`))
	})
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// repeats collects links to the sections that describe some names.
type repeats []string

func (r *repeats) add(heading, name string) { *r = append(*r, link(name, heading)) }

// text returns a paragraph with those links, or nothing.
func (r *repeats) text(noun string) string {
	if len(*r) == 0 {
		return ""
	}
	return noun + ": " + strings.Join(*r, ", ") + ".\n\n"
}
