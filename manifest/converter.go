package manifest

import (
	"fmt"
	"strconv"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const (
	// maxDepth limits nesting, and so ends an anchor that contains itself.
	maxDepth = 1000
	// aliasedNodeSize approximates the memory of one node that an alias copies.
	aliasedNodeSize = 32
)

// converter turns the nodes of a document into the values that kubectl would send for it. The decoders of the YAML
// libraries do not serve: they quote values in errors, and either accept duplicate keys, refuse overrides of merged keys,
// or read YAML 1.2.
type converter struct {
	parsed
	budget  *int // bytes that the file may still expand to; negative after a limit was exceeded
	aliases int  // that enclose the current node
}

// note adds a finding, unless the node is a copy: its anchor has the same finding.
func (c *converter) note(to *[]finding, n *yaml.Node, format string, args ...any) {
	if c.aliases == 0 && len(*to) <= maxProblems {
		*to = append(*to, finding{n.Line, fmt.Sprintf(format, args...)})
	}
}

func (c *converter) convert(n *yaml.Node, depth int) any {
	if !c.charge(n, depth) {
		return nil
	}
	switch n.Kind {
	case yaml.AliasNode:
		c.aliases++
		defer func() { c.aliases-- }()
		return c.convert(n.Alias, depth+1)
	case yaml.MappingNode:
		return c.object(n, depth+1)
	case yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i, item := range n.Content {
			list[i] = c.convert(item, depth+1)
		}
		return list
	default:
		return c.scalar(n)
	}
}

// charge subtracts a node from the budget, and reports whether the document is still within its limits.
func (c *converter) charge(n *yaml.Node, depth int) bool {
	if *c.budget < 0 {
		return false
	}
	*c.budget -= len(n.Value)
	if c.aliases > 0 {
		*c.budget -= aliasedNodeSize * len(n.Content)
	}
	switch {
	case depth > maxDepth:
		*c.budget = -1
		c.problems = append(c.problems, finding{n.Line, fmt.Sprintf("is nested deeper than %d levels, or an anchor contains itself", maxDepth)})
	case *c.budget < 0:
		c.problems = append(c.problems, finding{text: fmt.Sprintf("expands to more than %d MiB: use fewer aliases", maxExpanded>>20)})
	}
	return *c.budget >= 0
}

// scalar reads a scalar as YAML 1.1, which has more words for booleans. A date stays a string.
func (c *converter) scalar(n *yaml.Node) any {
	if n.Style == 0 || n.Tag == "!!bool" {
		switch n.Value {
		case "y", "Y", "yes", "Yes", "YES", "on", "On", "ON":
			return true
		case "n", "N", "no", "No", "NO", "off", "Off", "OFF":
			return false
		}
	}
	if n.Tag == "!!str" || n.Tag == "!!timestamp" {
		return n.Value
	}
	var v any
	if n.Decode(&v) != nil {
		c.note(&c.problems, n, "has a value that does not fit its tag; a value that begins with ! belongs in quotes")
	}
	return v
}

// object converts a mapping. Its own keys override merged ones, wherever the merge key is.
func (c *converter) object(n *yaml.Node, depth int) map[string]any {
	object := make(map[string]any, len(n.Content)/2)
	var merges []*yaml.Node
	for i := 0; i < len(n.Content); i += 2 {
		k, v := n.Content[i], n.Content[i+1]
		if k.Tag == "!!merge" && k.Value == "<<" {
			merges = append(merges, v)
			continue
		}
		key, ok := c.key(k, depth)
		if !ok {
			continue
		}
		if _, twice := object[key]; twice {
			c.note(&c.problems, k, "has the key %q twice in one object", key)
		}
		object[key] = c.convert(v, depth)
	}
	for _, v := range merges {
		c.merge(object, v, depth)
	}
	return object
}

// merge adds the missing keys from the value of a merge key: an object, or a list of objects of which the first wins.
func (c *converter) merge(into map[string]any, n *yaml.Node, depth int) {
	sources := []*yaml.Node{n}
	if n.Kind == yaml.SequenceNode {
		sources = n.Content
	}
	for _, from := range sources {
		object, ok := c.convert(from, depth).(map[string]any)
		if !ok && *c.budget >= 0 {
			c.note(&c.problems, from, "the value of << must be an object or a list of objects")
		}
		for key, value := range object {
			if _, set := into[key]; !set {
				into[key] = value
			}
		}
	}
}

// key converts a key to a string as kubectl does, and warns if that differs from what was written.
func (c *converter) key(n *yaml.Node, depth int) (key string, ok bool) {
	switch k := c.convert(n, depth).(type) {
	case string:
		if !utf8.ValidString(k) {
			c.note(&c.problems, n, "has a key that is not UTF-8")
		}
		return k, true
	case bool, int, int64, uint64:
		key = fmt.Sprint(k)
	case float64:
		key = strconv.FormatFloat(k, 'g', -1, 32)
	default:
		if *c.budget >= 0 {
			c.note(&c.problems, n, "has a key that is not a string: put it in quotes")
		}
		return "", false
	}
	if n.Kind == yaml.ScalarNode && key != n.Value {
		c.note(&c.warnings, n, "YAML 1.1 reads the key %s as %s: write %[1]q, in quotes, to keep it", n.Value, key)
	}
	return key, true
}
