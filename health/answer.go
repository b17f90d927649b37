package health

import (
	"bufio"
	"errors"
	"io"
	"net/http"
	"strings"
)

const (
	// maxAnswerBytes bounds what is read of an answer, with everything that comes before it.
	maxAnswerBytes = 64 << 10
	// maxInterim is how many 1xx answers may come before the answer.
	maxInterim = 8
)

// Errors in the answer of a peer.
var (
	errAnswerTooLong  = errors.New("the answer is too long")
	errTooManyInterim = errors.New("too many 1xx answers came before the answer")
	errNotHTTP        = errors.New("the answer is not HTTP")
	errHTTP2          = errors.New("the probe URL speaks only HTTP/2: use one that accepts HTTP/1.1")
)

// answer is the head of an HTTP answer.
type answer struct {
	status    int
	surplus   bool // more than the head was read
	tinyproxy bool // tinyproxy itself has answered
}

// readAnswer reads the head of the answer to a request of that method, past any interim ones. Errors of the reader come
// back as they are; others are this package's and quote nothing of what was read.
func readAnswer(r io.Reader, method string) (answer, error) {
	source := &boundedReader{from: r, left: maxAnswerBytes}
	buffered := bufio.NewReaderSize(source, 1024) // enough for most heads
	if startsHTTP2(buffered) {
		return answer{}, errHTTP2
	}
	request := &http.Request{Method: method}
	for range maxInterim + 1 {
		response, err := http.ReadResponse(buffered, request) //nolint:bodyclose // closing reads the body to its end, and it holds nothing
		switch {
		case err != nil && source.err != nil:
			return answer{}, source.err
		case err != nil:
			return answer{}, errNotHTTP
		case response.StatusCode >= 200 || response.StatusCode == http.StatusSwitchingProtocols:
			return answer{
				status:    response.StatusCode,
				surplus:   buffered.Buffered() > 0,
				tinyproxy: strings.HasPrefix(response.Header.Get("Server"), "tinyproxy/"),
			}, nil
		case response.StatusCode < 100:
			return answer{}, errNotHTTP
		}
	}
	return answer{}, errTooManyInterim
}

// startsHTTP2 reports whether the next bytes are a short SETTINGS or GOAWAY frame, with which a server of HTTP/2 begins.
func startsHTTP2(r *bufio.Reader) bool {
	const settings, goAway = 4, 7
	if first, err := r.Peek(1); err != nil || first[0] != 0 {
		return false
	}
	head, err := r.Peek(4) // three bytes of length, and the type
	return err == nil && head[1] == 0 && (head[3] == settings || head[3] == goAway)
}

// boundedReader reads up to left bytes and then fails. It keeps its first error.
type boundedReader struct {
	from io.Reader
	left int
	err  error
}

func (b *boundedReader) Read(p []byte) (n int, err error) {
	if b.err != nil {
		return 0, b.err
	}
	if b.left == 0 {
		b.err = errAnswerTooLong
		return 0, b.err
	}
	n, err = b.from.Read(p[:min(len(p), b.left)])
	b.left -= n
	if err != nil {
		b.err = err
	}
	return n, err
}
