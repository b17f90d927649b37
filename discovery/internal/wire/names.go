package wire

import (
	"bytes"
	"encoding/json"
	"unicode/utf8"
)

// Names returns the member names of a well-formed JSON object, in order and with duplicates.
func Names(object []byte) []string {
	var names []string
	depth, named := 0, false // whether the member that is being read has its name
	for i := 0; i < len(object); i++ {
		switch object[i] {
		case '{', '[':
			depth++
		case '}', ']':
			depth--
		case ',':
			named = named && depth > 1
		case '"':
			end := stringEnd(object, i)
			if depth == 1 && !named {
				names = append(names, unquote(object[i:end]))
				named = true
			}
			i = end - 1
		}
	}
	return names
}

// unquote returns the value of a well-formed JSON string. Few have escapes, and the decoder is slow.
func unquote(quoted []byte) string {
	if !bytes.ContainsRune(quoted, '\\') && utf8.Valid(quoted) {
		return string(bytes.Trim(quoted, `"`))
	}
	var value string
	_ = json.Unmarshal(quoted, &value)
	return value
}

// stringEnd returns the offset after the string that starts at the given offset.
func stringEnd(text []byte, at int) int {
	for at++; at < len(text) && text[at] != '"'; at++ {
		if text[at] == '\\' {
			at++
		}
	}
	return min(at+1, len(text))
}
