package main

import (
	"fmt"
	"go/ast"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// operation is a route in the description.
type operation struct {
	route                string
	Summary, Description string
	Role                 string `yaml:"x-role"`
	// Brief leaves the fields of the route's bodies to the description.
	Brief bool `yaml:"x-brief"`
	// Omit names the fields that are left to the description, although the route has tables.
	Omit       []string `yaml:"x-omit"`
	Parameters []parameter
	Request    body `yaml:"requestBody"`
	Responses  map[string]body
}

type parameter struct {
	Ref                   string `yaml:"$ref"`
	Name, In, Description string
}

// body is that of a request or a response.
type body struct {
	Description string
	Content     map[string]struct{ Schema definition }
}

// operations returns the routes of the description in their order, with the references of parameters resolved.
func operations() ([]operation, error) {
	text, err := os.ReadFile(description)
	if err != nil {
		return nil, err
	}
	var file struct {
		Paths      yaml.Node
		Components struct{ Parameters map[string]parameter }
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		return nil, err
	}
	var all []operation
	for entry := range slices.Chunk(file.Paths.Content, 2) {
		for method := range slices.Chunk(entry[1].Content, 2) {
			op := operation{route: strings.ToUpper(method[0].Value) + " " + entry[0].Value}
			if err := method[1].Decode(&op); err != nil {
				return nil, fmt.Errorf("%s: %w", op.route, err)
			}
			for i, param := range op.Parameters {
				if param.Ref != "" {
					op.Parameters[i] = file.Components.Parameters[path.Base(param.Ref)]
				}
			}
			all = append(all, op)
		}
	}
	return all, nil
}

// routes returns a table of the routes, and a section for each.
func (p *page) routes() (string, error) {
	all, err := operations()
	var index [][]string
	var sections strings.Builder
	described := map[parameter]string{}
	for _, op := range all {
		p.heading, p.omitted = op.Summary, op.Omit
		index = append(index, []string{link(code(op.route), op.Summary), op.Role})
		sections.WriteString("### " + op.Summary + "\n\n" + code(op.route) + "\n\n")
		if op.Description != "" {
			sections.WriteString(strings.TrimSpace(op.Description) + "\n\n")
		}
		sections.WriteString(p.parameters(op, described) + p.body("Request:", op.Request, op.Brief))
		for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
			if answer := op.Responses[status]; answer.Description != "" { // the others refer to errors
				sections.WriteString(p.body("Response "+status+": "+strings.TrimSpace(answer.Description), answer, op.Brief))
			}
		}
	}
	return table(index, "route", "role") + sections.String(), err
}

// parameters returns the table of a route's query and headers. Those of an earlier route are only named.
func (p *page) parameters(op operation, described map[parameter]string) string {
	var rows [][]string
	var earlier repeats
	for _, param := range op.Parameters {
		if heading, ok := described[param]; ok {
			earlier.add(heading, code(param.Name))
		} else if param.In != "path" {
			described[param] = p.heading
			rows = append(rows, []string{code(param.Name), oneLine(param.Description)})
		}
	}
	return table(rows, "parameter", "meaning") + earlier.text("Also takes")
}

// body returns an introduction, and the fields of a JSON body or a link to them. It is empty if there is no body and no answer.
func (p *page) body(introduction string, b body, brief bool) string {
	ref := b.Content["application/json"].Schema.Ref
	if ref == "" {
		if b.Description == "" {
			return ""
		}
		return introduction + "\n\n"
	}
	if brief {
		return introduction + " See " + code(path.Base(ref)) + " in [openapi.yaml](openapi.yaml).\n\n"
	}
	s := p.object(ref)
	if at, ok := p.places[s]; ok {
		return introduction + " Fields " + at.from(p.heading) + ".\n\n"
	}
	p.places[s] = place{heading: p.heading}
	return introduction + "\n\n" + p.fields(s)
}

var errorComment = regexp.MustCompile(`^(\d{3}): (.+)`)

// errorCodes returns the table of the constants of package wire whose line comments have the form "STATUS: cause".
func (p *page) errorCodes() string {
	var rows [][]string
	_, in := p.source.find(wire + ".Error")
	for node := range ast.Preorder(in.file) {
		spec, ok := node.(*ast.ValueSpec)
		if !ok {
			continue
		}
		match := errorComment.FindStringSubmatch(spec.Comment.Text())
		if match == nil {
			p.source.fail(`%s.%s needs a line comment "STATUS: cause"`, wire, spec.Names[0])
			continue
		}
		rows = append(rows, []string{match[1], code(strings.Trim(spec.Values[0].(*ast.BasicLit).Value, `"`)), markdown(match[2])})
	}
	slices.SortFunc(rows, slices.Compare)
	return table(rows, "status", "`error`", "cause")
}
