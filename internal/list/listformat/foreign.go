package listformat

import (
	"errors"
	"strings"
)

const ownYAML = "a YAML document: name it with -f"

var errYAMLList = errors.New("is a list in YAML: write one proxy on each line, without a dash, or export the list as CSV or JSON")

// Foreign returns an error that names the kind of a file if it begins like something other than a list.
func Foreign(data []byte) error {
	head := trim(string(data[:min(len(data), 512)]))
	for _, kind := range [][2]string{
		{"PK\x03\x04", "a workbook or another ZIP archive: save it as CSV, or unpack it"},
		{"\xd0\xcf\x11\xe0", "a workbook or another Office document: save it as CSV"},
		{"\x1f\x8b", "compressed with gzip: unpack it"},
		{"%PDF", "a PDF document: copy the proxies into a text file"},
		{`{\rtf`, "an RTF document: save it as plain text"},
		{"<?xml", "an XML document: export the list as text, CSV or JSON"},
		{"<", "an HTML page, such as a login or an error: download the raw list"},
		{"apiVersion:", ownYAML},
	} {
		if strings.HasPrefix(head, kind[0]) {
			return errors.New("is " + kind[1])
		}
	}
	return nil
}

// refuseYAML returns an error if a text consists of the keys and items of YAML. Some of its lines could pass for proxies, with a dash
// or a key as a part of the login.
func refuseYAML(text string) error {
	var problem error
	for line := range strings.Lines(text) {
		switch line = trim(line); {
		case isComment(line), line == "---", line == "...":
		case strings.HasPrefix(line, "apiVersion:"):
			return errors.New("is " + ownYAML)
		case line == "-", strings.HasPrefix(line, "- "):
			problem = errYAMLList
		case !strings.Contains(line, ": ") && !strings.HasSuffix(line, ":"):
			return nil
		}
	}
	return problem
}
