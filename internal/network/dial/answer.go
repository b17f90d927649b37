package dial

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"net/textproto"
	"slices"
	"strconv"
	"strings"
)

const (
	// maxAnswerBytes bounds the head of an answer, with everything that comes before it.
	maxAnswerBytes = 64 << 10
	// maxInterim is how many 1xx answers may come before the answer.
	maxInterim = 8
)

// Errors in the answer of a peer.
const (
	ErrNotHTTP        protocolError = "the answer is not HTTP"
	ErrHTTP2          protocolError = "the answer is HTTP/2"
	errAnswerTooLong  protocolError = "the answer is too long"
	errTooManyInterim protocolError = "too many 1xx answers came before the answer"
)

// Answer is the start of a final HTTP response.
type Answer struct {
	Status int
	// Head is the status line, the header and the empty line.
	Head []byte
	// Ahead is what was read beyond Head.
	Ahead []byte
}

// ReadAnswer reads the head of a response, past any interim ones. Errors of the reader are returned as they are.
//
// It parses only the status line. [http.ReadResponse] refuses invalid framing headers, which RFC 9110 tells the client of a tunnel
// to ignore.
func ReadAnswer(r io.Reader) (Answer, error) { return readAnswer(r, nil) }

func readAnswer(r io.Reader, buffer []byte) (Answer, error) {
	lines := lineReader{from: r, read: buffer}
	for range maxInterim + 1 {
		start := lines.offset
		line, err := lines.next()
		if err != nil {
			return Answer{}, err
		}
		status, ok := parseStatus(line)
		if !ok {
			return Answer{}, ErrNotHTTP
		}
		for len(line) > 0 {
			if line, err = lines.next(); err != nil {
				return Answer{}, err
			}
		}
		if status >= http.StatusOK || status == http.StatusSwitchingProtocols {
			return Answer{Status: status, Head: lines.read[start:lines.offset], Ahead: lines.read[lines.offset:]}, nil
		}
	}
	return Answer{}, errTooManyInterim
}

func parseStatus(line []byte) (status int, ok bool) {
	version, rest, _ := bytes.Cut(line, []byte(" "))
	code, _, _ := bytes.Cut(bytes.TrimLeft(rest, " "), []byte(" "))
	_, _, ok = http.ParseHTTPVersion(string(version))
	status, err := strconv.Atoi(string(code))
	return status, ok && err == nil && len(code) == 3 && status >= http.StatusContinue
}

// response returns the answer without a body. Its header ends before the first malformed field.
func (a Answer) response() *http.Response {
	head := textproto.NewReader(bufio.NewReaderSize(bytes.NewReader(a.Head), len(a.Head)))
	line, _ := head.ReadLine()
	header, _ := head.ReadMIMEHeader()
	version, status, _ := strings.Cut(line, " ")
	r := &http.Response{Status: strings.TrimSpace(status), StatusCode: a.Status, Proto: version, Header: http.Header(header), Body: http.NoBody}
	r.ProtoMajor, r.ProtoMinor, _ = http.ParseHTTPVersion(version)
	return r
}

// lineReader reads lines, and keeps all that it has read, up to maxAnswerBytes.
type lineReader struct {
	from   io.Reader
	read   []byte
	offset int   // of the next line in read
	err    error // of the last read
}

// next returns the next line without its end.
func (l *lineReader) next() ([]byte, error) {
	for searched := l.offset; !startsHTTP2(l.read); l.fill() {
		if i := bytes.IndexByte(l.read[searched:], '\n'); i >= 0 {
			line := l.read[l.offset : searched+i]
			l.offset = searched + i + 1
			return bytes.TrimSuffix(line, []byte("\r")), nil
		}
		if l.err != nil {
			return nil, l.err
		}
		searched = len(l.read)
	}
	return nil, ErrHTTP2
}

func (l *lineReader) fill() {
	had := len(l.read)
	if had == maxAnswerBytes {
		l.err = errAnswerTooLong
		return
	}
	l.read = slices.Grow(l.read, bufferSize)
	n, err := l.from.Read(l.read[had:min(cap(l.read), maxAnswerBytes)])
	l.read, l.err = l.read[:had+n], err
}

// startsHTTP2 reports whether b starts with a short SETTINGS or GOAWAY frame, with which a server of HTTP/2 begins.
func startsHTTP2(b []byte) bool {
	const settings, goAway = 4, 7 // the type follows three bytes of length
	return len(b) >= 4 && b[0] == 0 && b[1] == 0 && (b[3] == settings || b[3] == goAway)
}
