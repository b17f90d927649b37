package manifest

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// rawDocument is the text of one document of a file.
type rawDocument struct {
	body []byte
	// bodyLine is the line of the file at which body begins, and contentLine the first one that is not empty or a comment.
	bodyLine, contentLine int
}

// split cuts a file at the markers --- and ..., and omits documents without content. It does not parse, so a broken
// document does not hide the problems of the others.
func split(data []byte) []rawDocument {
	var docs []rawDocument
	doc, start, end, n := rawDocument{bodyLine: 1}, 0, 0, 0
	flush := func() {
		if doc.body = data[start:end]; doc.contentLine > 0 {
			docs = append(docs, doc)
		}
	}
	for line := range bytes.Lines(data) {
		n++
		content := line
		if isMarker(line, "---") || isMarker(line, "...") {
			flush()
			content = line[len("---"):]
			doc, start = rawDocument{bodyLine: n}, end+len("---")
		}
		end += len(line)
		if content = bytes.TrimSpace(content); doc.contentLine == 0 && len(content) > 0 && content[0] != '#' {
			doc.contentLine = n
		}
	}
	flush()
	return docs
}

func isMarker(line []byte, marker string) bool {
	rest, ok := bytes.CutPrefix(line, []byte(marker))
	return ok && (len(rest) == 0 || bytes.ContainsRune([]byte(" \t\r\n"), rune(rest[0])))
}

// finding is a problem or a warning about a line of a document.
type finding struct {
	line int // within the body, from 1; 0 if unknown
	text string
}

// parsed is a document as maps with string keys, lists and scalars. The value is usable only if there are no problems.
type parsed struct {
	value              any
	size               int // with all aliases expanded
	problems, warnings []finding
}

// parseYAML parses one document, and subtracts its size with all aliases expanded from budget.
func parseYAML(body []byte, budget *int) parsed {
	var root, next yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(body))
	if err := d.Decode(&root); err != nil {
		problem := syntaxProblem(err)
		if findLine(body, hasFalseSpace) > 0 {
			problem.text += "; the document has a tab or a no-break space where YAML may need a space"
		}
		return parsed{problems: []finding{problem}}
	}
	if err := d.Decode(&next); !errors.Is(err, io.EOF) {
		return parsed{problems: []finding{{text: "continues after its end: begin each document with a line that holds only ---"}}}
	}
	c, before := converter{budget: budget}, *budget
	c.value = c.convert(root.Content[0], 0)
	c.size = before - *budget
	return c.parsed
}

var yamlMessage = regexp.MustCompile(`(?s)^(?:yaml: )?(?:line (\d+): )?(.*)$`)

// syntaxProblem rewrites an error of the parser. It passes on only messages that quote no value, which may be a secret.
func syntaxProblem(err error) finding {
	parts := yamlMessage.FindStringSubmatch(err.Error()) // matches every message
	line, _ := strconv.Atoi(parts[1])
	message := parts[2]
	safe := []string{"did not find ", "could not find ", "found ", "block ", "mapping ", "control characters ", "exceeded max depth "}
	switch {
	case slices.ContainsFunc(safe, func(s string) bool { return strings.HasPrefix(message, s) }):
		return finding{line, "is not YAML: " + message}
	case strings.HasPrefix(message, "unknown anchor "):
		return finding{line, "is not YAML: an alias has no anchor in this document; a value that begins with * belongs in quotes"}
	}
	return finding{line, "is not YAML"}
}
