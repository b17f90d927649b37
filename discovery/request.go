package discovery

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
)

// readBody decodes a body of exactly one JSON object, and refuses unknown and repeated fields.
func readBody(r *http.Request, into any) error {
	return readFields(r, into, fieldNames(reflect.TypeOf(into).Elem()))
}

// readFields is readBody for a caller that keeps the result of fieldNames.
func readFields(r *http.Request, into any, fields []string) error {
	body, err := bodyOf(r)
	if err != nil {
		return err
	}
	if !utf8.Valid(body) || hasLoneSurrogate(body) { // encoding/json would replace such text with U+FFFD
		return invalid("the body must be UTF-8, without unpaired surrogates in escapes")
	}
	body = bytes.TrimSpace(body)
	if !bytes.HasPrefix(body, []byte("{")) {
		return invalid("the body must be a JSON object, at least {}")
	}
	dec := json.NewDecoder(bytes.NewReader(body))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return unreadable(err)
	}
	if dec.InputOffset() < int64(len(body)) {
		return invalid("the body must be one JSON object, with nothing after it")
	}
	return checkNames(body, fields)
}

// hasLoneSurrogate reports whether a JSON text has an escape for only one half of a UTF-16 surrogate pair.
func hasLoneSurrogate(text []byte) bool {
	for i := 0; i < len(text); i++ {
		if text[i] != '\\' {
			continue
		}
		if first := escapedRune(text[i:]); utf16.IsSurrogate(first) {
			i += escapeLen
			if utf16.DecodeRune(first, escapedRune(text[i:])) == utf8.RuneError {
				return true
			}
		}
		i++ // the escaped character may be a backslash
	}
	return false
}

const escapeLen = len(`\u0000`)

// escapedRune returns the value of the \u escape at the start of text, or 0 if there is none.
func escapedRune(text []byte) rune {
	if len(text) < escapeLen || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0
	}
	value, _ := strconv.ParseInt(string(text[2:escapeLen]), 16, 32) // the decoder reports malformed escapes
	return rune(value)
}

// bodyOf reads the whole body of a request.
func bodyOf(r *http.Request) ([]byte, error) {
	body := bytes.NewBuffer(make([]byte, 0, min(r.ContentLength, maxBody)+bytes.MinRead))
	_, err := body.ReadFrom(r.Body)
	if tooLarge, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, &problem{http.StatusRequestEntityTooLarge, wire.BodyTooLarge,
			fmt.Sprintf("the body must not be longer than %d bytes", tooLarge.Limit)}
	}
	if err != nil {
		return nil, invalid("the body could not be read to its end")
	}
	return body.Bytes(), nil
}

// fieldNames returns the JSON names of the fields of a struct.
func fieldNames(t reflect.Type) (names []string) {
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		names = append(names, name)
	}
	return names
}

// checkNames refuses what encoding/json tolerates: field names in another case, and repeated fields.
func checkNames(object []byte, known []string) error {
	names := wire.Names(object)
	for i, name := range names {
		if !slices.Contains(known, name) {
			return invalid("unknown field %q", name)
		}
		if slices.Contains(names[:i], name) {
			return invalid("%s must be given once", name)
		}
	}
	return nil
}

// unreadable describes a decoding error.
func unreadable(err error) error {
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return invalid("the body is not valid JSON: %v, at byte %d", syntax, syntax.Offset)
	}
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return invalid("%s must be %s, not %s", wrong.Field, kind(wrong.Type), wrong.Value)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return invalid("the body is not valid JSON: it ends too early")
	}
	return invalid("%s", strings.TrimPrefix(err.Error(), "json: "))
}

// kind names a type in JSON terms.
func kind(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list"
	case reflect.Struct, reflect.Map:
		return "an object"
	case reflect.Float64:
		return "a number"
	default:
		return "a whole number"
	}
}

// readQuery returns the query parameters, and refuses unknown and repeated ones.
func readQuery(r *http.Request, known func(name string) bool) (map[string]string, error) {
	if r.URL.RawQuery == "" {
		return nil, nil //nolint:nilnil // there are none
	}
	values, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, invalid("the query string cannot be read: %v", err)
	}
	query := make(map[string]string, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if !known(name) {
			return nil, invalid("unknown query parameter %q", name)
		}
		if len(values[name]) > 1 {
			return nil, invalid("query parameter %q must be given once", name)
		}
		query[name] = values[name][0]
	}
	return query, nil
}
