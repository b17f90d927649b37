package dial

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
)

// repeating yields a prefix and then repeats a text forever. It counts the bytes read.
type repeating struct {
	beginning, again string
	read             int
}

func (r *repeating) Read(p []byte) (int, error) {
	if r.beginning == "" {
		r.beginning = r.again
	}
	n := copy(p, r.beginning)
	r.beginning = r.beginning[n:]
	r.read += n
	return n, nil
}

func TestReadAnswerIsBounded(t *testing.T) {
	for name, c := range map[string]struct {
		beginning, again string
		err              error
	}{
		"status line":  {"HTTP/1.1 204 ", "No Content ", errAnswerTooLong},
		"header":       {"HTTP/1.1 204 No Content\r\nX: ", "x", errAnswerTooLong},
		"headers":      {"HTTP/1.1 204 No Content\r\n", "X: x\r\n", errAnswerTooLong},
		"new headers":  {"HTTP/1.1 204 No Content\r\n", "A:\r\nB:\r\nC:\r\nD:\r\n", errAnswerTooLong},
		"folded line":  {"HTTP/1.1 204 No Content\r\nX: ", "x\r\n ", errAnswerTooLong},
		"noise":        {"", "\x00\xff", errAnswerTooLong},
		"1xx":          {"", "HTTP/1.1 102 Processing\r\n\r\n", errTooManyInterim},
		"long 1xx":     {"", "HTTP/1.1 103 Hints\r\nLink: " + strings.Repeat("x", 10_000) + "\r\n\r\n", errAnswerTooLong},
		"endless body": {"HTTP/1.1 204 No Content\r\nContent-Length: 9999\r\n\r\n", "x", nil},
	} {
		t.Run(name, func(t *testing.T) {
			var before, after runtime.MemStats
			source := &repeating{beginning: c.beginning, again: c.again}
			runtime.ReadMemStats(&before)
			got, err := ReadAnswer(source)
			runtime.ReadMemStats(&after)
			if !errors.Is(err, c.err) {
				t.Errorf("got %+v, %v, want the error %v", got, err, c.err)
			}
			if source.read > maxAnswerBytes {
				t.Errorf("read %d bytes, the bound is %d", source.read, maxAnswerBytes)
			}
			if used := after.TotalAlloc - before.TotalAlloc; used > 32*maxAnswerBytes {
				t.Errorf("allocated %d bytes for at most %d bytes of answer", used, maxAnswerBytes)
			}
		})
	}
}

func TestReadAnswer(t *testing.T) {
	type answer struct {
		status  int
		surplus bool
	}
	broken := errors.New("broken")
	for name, c := range map[string]struct {
		from io.Reader
		want answer
		err  error
	}{
		"plain":                  {strings.NewReader("HTTP/1.1 204 No Content\r\n\r\n"), answer{status: 204}, nil},
		"with its end":           {iotest.DataErrReader(strings.NewReader("HTTP/1.1 204 No Content\r\n\r\n")), answer{status: 204}, nil},
		"a byte at a time":       {iotest.OneByteReader(strings.NewReader("HTTP/1.0 200 OK\r\nA: b\r\n\r\n")), answer{status: 200}, nil},
		"as many 1xx as allowed": {strings.NewReader(strings.Repeat("HTTP/1.1 100 Go on\r\n\r\n", maxInterim) + "HTTP/1.1 204 x\r\n\r\n"), answer{status: 204}, nil},
		"one 1xx too many":       {strings.NewReader(strings.Repeat("HTTP/1.1 100 Go on\r\n\r\n", maxInterim+1) + "HTTP/1.1 204 x\r\n\r\n"), answer{}, errTooManyInterim},
		"switching protocols":    {strings.NewReader("HTTP/1.1 101 x\r\n\r\n"), answer{status: 101}, nil},
		"tunnel":                 {strings.NewReader("HTTP/1.1 200 x\r\n\r\n"), answer{status: 200}, nil},
		"tunnel with more":       {strings.NewReader("HTTP/1.1 200 x\r\n\r\nx"), answer{status: 200, surplus: true}, nil},
		"cut":                    {strings.NewReader("HTTP/1.1 204 No"), answer{}, io.EOF},
		"cut in the headers":     {strings.NewReader("HTTP/1.1 204 No Content\r\nA: b\r\n"), answer{}, io.EOF},
		"reader's error":         {io.MultiReader(strings.NewReader("HTTP/1.1 204"), iotest.ErrReader(broken)), answer{}, broken},
		"not HTTP":               {strings.NewReader("220 smtp ready\r\n\r\n"), answer{}, ErrNotHTTP},
		"low status":             {strings.NewReader("HTTP/1.1 099 x\r\n\r\n"), answer{}, ErrNotHTTP},
	} {
		t.Run(name, func(t *testing.T) {
			read, err := ReadAnswer(c.from)
			got := answer{read.Status, len(read.Ahead) > 0}
			if got != c.want || !errors.Is(err, c.err) {
				t.Errorf("got %+v, %v, want %+v, %v", got, err, c.want, c.err)
			}
		})
	}
}

func FuzzReadAnswer(f *testing.F) {
	for _, s := range []string{
		"HTTP/1.1 204 No Content\r\nA: b\r\n\r\n", "HTTP/1.1 100 x\r\n\r\nHTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", "x\r\n",
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		got, err := ReadAnswer(bytes.NewReader(sent))
		switch {
		case err == nil && (got.Status < 101 || got.Status > 999 || !bytes.Contains(sent, append(got.Head, got.Ahead...))):
			t.Errorf("%+v without an error", got)
		case err != nil && got.Status != 0:
			t.Errorf("an error and %+v", got)
		case err != nil && !errors.Is(err, io.EOF) && !is[protocolError](err):
			t.Errorf("an error that may quote the peer: %v", err)
		}
	})
}
