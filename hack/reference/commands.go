package main

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	sharedHeading = "Shared flags"
	// gatewayHeading is the group of the flags of run that have the prefix "gateway-".
	gatewayHeading = "Gateway"
	// sharedBy is the number of commands from which a flag is described under sharedHeading.
	sharedBy = 5
	// maxParagraphs is the length above which a help text is a guide, of which the manual has its own.
	maxParagraphs = 6
)

// commands returns a table of the commands of a program, and a section for each. A flag is described once.
func commands(program string) (string, error) {
	all, err := readCommands(program, "proxyfleet")
	if err != nil {
		return "", err
	}
	all = slices.DeleteFunc(all, func(c command) bool { return len(c.subcommands) > 0 })
	described := map[option]string{}
	shared := flagTable(sharedFlags(all), sharedHeading, described)
	var index []string
	var sections strings.Builder
	for _, c := range all {
		index = append(index, link(code(strings.TrimPrefix(c.name, "proxyfleet ")), c.name))
		sections.WriteString(c.section(described))
	}
	return "Commands: " + strings.Join(index, ", ") + ".\n\n" + sections.String() + "## " + sharedHeading + "\n\n" + shared, nil
}

func sharedFlags(all []command) []option {
	uses := map[option]int{}
	for _, c := range all {
		for _, o := range c.flags() {
			uses[o]++
		}
	}
	maps.DeleteFunc(uses, func(_ option, n int) bool { return n < sharedBy })
	return slices.SortedFunc(maps.Keys(uses), func(a, b option) int { return strings.Compare(a.name+a.text, b.name+b.text) })
}

func (c command) section(described map[option]string) string {
	var text strings.Builder
	text.WriteString("## " + c.name + "\n\n" + paragraphs(c.usage) + paragraphs(c.abstract()))
	groups := c.groups
	if len(groups) <= 2 { // its own flags and the inherited ones
		groups = []flagGroup{{flags: c.flags()}}
	}
	for _, group := range groups {
		flags := flagTable(group.flags, c.name, described)
		if group.title != "" && flags != "" {
			text.WriteString("### " + group.title + "\n\n")
		}
		text.WriteString(flags)
	}
	return text.String()
}

// abstract returns the help text, or only its first paragraph if it is long.
func (c command) abstract() string {
	all := strings.Split(c.text, "\n\n")
	if len(all) <= maxParagraphs {
		return c.text
	}
	return all[0] + " For an overview, see " + code(c.name+" --help") + "."
}

// flagTable describes the flags that no earlier section has, and names the others.
func flagTable(flags []option, heading string, described map[option]string) string {
	var rows [][]string
	var earlier repeats
	for _, o := range flags {
		if where, ok := described[o]; ok {
			earlier.add(where, code(o.name))
		} else if _, ok := described[o.inRun()]; ok {
			earlier.add(gatewayHeading, code(o.name))
		} else if o.name != "--help" {
			described[o] = heading
			rows = append(rows, []string{code(o.syntax), markdown(o.text)})
		}
	}
	return table(rows, "flag", "meaning") + earlier.text("Also takes")
}

// inRun returns a flag of the command gateway as the command run spells it.
func (o option) inRun() option {
	name := "--gateway-" + strings.TrimPrefix(o.name, "--")
	return option{name, strings.Replace(o.syntax, o.name, name, 1), o.text}
}

var indented = regexp.MustCompile(`(?m)^  `)

// paragraphs turns help into Markdown. Indented paragraphs become code.
func paragraphs(help string) (text string) {
	for paragraph := range strings.SplitSeq(strings.Trim(help, "\n"), "\n\n") {
		if strings.HasPrefix(paragraph, "  ") {
			text += indented.ReplaceAllString(paragraph, "    ") + "\n\n"
		} else {
			text += markdown(paragraph) + "\n\n"
		}
	}
	return text
}
