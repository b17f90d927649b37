package forward

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"net/textproto"
	"strings"
)

// A connection remembers the spelling of at most maxSpellings names of at most maxName bytes.
const maxSpellings, maxName = 100, 128

// spellings has the names of the headers that a client does not write in canonical form, by that form. It is never modified.
type spellings map[string]string

type spellingsKey struct{}

// speller records how a client spells its headers, which the HTTP server does not keep. Some sites depend on that.
//
// Like requestLine it sees only what the server reads between two requests. It remembers the earlier requests of its connection, so
// that it also serves most pipelined ones.
type speller struct {
	known spellings
	line  []byte // the start of the present one
	lines int    // of the present head
	ended bool
}

// restart awaits the next head.
func (s *speller) restart() { *s = speller{known: s.known, line: s.line[:0]} }

// read takes the next bytes of the connection.
func (s *speller) read(b []byte) {
	for len(b) > 0 && !s.ended {
		part, rest, complete := bytes.Cut(b, []byte("\n"))
		s.line = append(s.line, part[:min(len(part), maxName+1-len(s.line))]...)
		if complete {
			s.endLine()
		}
		b = rest
	}
}

func (s *speller) endLine() {
	line := bytes.TrimSuffix(s.line, []byte("\r"))
	s.line = s.line[:0]
	if len(line) == 0 {
		s.ended = s.lines > 0 // some clients send an empty line after a body
		return
	}
	s.lines++
	if name, _, ok := bytes.Cut(line, []byte(":")); ok && s.lines > 1 {
		s.note(string(name))
	}
}

func (s *speller) note(name string) {
	canonical := textproto.CanonicalMIMEHeaderKey(name)
	known, ok := s.known[canonical]
	if known == name || (!ok && (name == canonical || len(s.known) == maxSpellings)) {
		return
	}
	next := spellings{}
	maps.Copy(next, s.known) // earlier requests may still read the old one
	next[canonical] = name
	s.known = next
}

// into adds the spellings to the context of a request.
func (s *speller) into(ctx context.Context) context.Context {
	s.ended = true
	if len(s.known) == 0 {
		return ctx
	}
	return context.WithValue(ctx, spellingsKey{}, s.known)
}

// SpelledHeader returns the header of a request as its client has spelled it, for a transport. It does not change r. The headers
// that a transport reads or writes itself stay canonical. HTTP/2 has no spelling, so there a name with an underscore is taken to be
// in lower case.
func SpelledHeader(r *http.Request) http.Header {
	known, _ := r.Context().Value(spellingsKey{}).(spellings)
	var spelled http.Header
	for canonical, values := range r.Header {
		name := known[canonical]
		if r.ProtoMajor == 2 && strings.Contains(canonical, "_") {
			name = strings.ToLower(canonical)
		}
		if name == "" || name == canonical || isOfTransport(canonical) {
			continue
		}
		if spelled == nil {
			spelled = maps.Clone(r.Header)
		}
		delete(spelled, canonical)
		spelled[name] = values
		if canonical == "User-Agent" {
			spelled[canonical] = []string{""} // or the transport would add its own
		}
	}
	if spelled == nil {
		return r.Header
	}
	return spelled
}

func isOfTransport(name string) bool {
	switch name {
	case "Host", "Content-Length", "Transfer-Encoding", "Trailer", "Connection", "Upgrade", "Expect":
		return true
	}
	return false
}
