package main

import (
	"fmt"
	"regexp"
	"strings"
)

// page is the state of one file while its regions are filled.
type page struct {
	program string
	source  *source
	// heading is that of the current section.
	heading string
	// omitted are the fields that the tables of the current route leave out.
	omitted []string
	// described has the heading under which each row of a region of fields has first appeared.
	described map[[2]string]string
	// places says where the fields of each object are described, so that they appear once.
	places map[*schema]place
}

func newPage(program string) *page {
	return &page{program: program, source: newSource(), places: map[*schema]place{}, described: map[[2]string]string{}}
}

// region is a generated part of a file.
type region struct {
	kind, argument string
	heading        string // the last one before it
	start, end     int    // of its content
}

var (
	opening     = regexp.MustCompile(`(?m)^(?:<!--| *#) generated: (\w+) ?([^\s>]*?)(?: -->)?\n`)
	closing     = regexp.MustCompile(`(?m)^(?:<!--| *#) end of generated`)
	headingLine = regexp.MustCompile(`(?m)^#{2,} (.+)$`)
)

func regions(text string) ([]region, error) {
	var all []region
	for _, at := range opening.FindAllStringSubmatchIndex(text, -1) {
		r := region{kind: text[at[2]:at[3]], argument: text[at[4]:at[5]], start: at[1]}
		end := closing.FindStringIndex(text[r.start:])
		if end == nil || opening.MatchString(text[r.start:r.start+end[0]]) {
			return nil, fmt.Errorf("the region %s %s has no end", r.kind, r.argument)
		}
		r.end = r.start + end[0]
		for _, match := range headingLine.FindAllStringSubmatch(text[:at[0]], -1) {
			r.heading = match[1]
		}
		all = append(all, r)
	}
	return all, nil
}

// fill returns a text with new content in its regions.
func (p *page) fill(text string) (string, error) {
	all, err := regions(text)
	if err != nil {
		return "", err
	}
	for _, r := range all { // an object with a section of its own is not spelled out earlier
		if r.kind == "fields" {
			p.places[p.source.named(r.argument)] = place{heading: r.heading}
		}
	}
	var out strings.Builder
	done := 0
	for _, r := range all {
		p.heading = r.heading
		content, err := p.content(r)
		if err != nil {
			return "", fmt.Errorf("%s: %w", r.kind, err)
		}
		out.WriteString(text[done:r.start] + content)
		done = r.end
	}
	return out.String() + text[done:], p.source.err
}

func (p *page) content(r region) (text string, err error) {
	switch r.kind {
	case "schemas":
		return p.schemas()
	case "commands":
		text, err = commands(p.program)
	case "fields":
		text = p.newFields(p.source.named(r.argument))
	case "errors":
		text = p.errorCodes()
	case "routes":
		text, err = p.routes()
	case "series":
		text, err = series()
	case "alerts":
		text, err = alerts()
	default:
		err = fmt.Errorf("no region has the kind %q", r.kind)
	}
	return "\n" + strings.TrimSpace(text) + "\n\n", err
}
