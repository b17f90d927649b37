package gateway

import (
	"bufio"
	"bytes"
	"time"
)

// isJava reports whether a client of HTTP/2 is Java's HttpClient, and consumes nothing. Its first setting is a header table of 16 KiB.
// TLS would not tell it from the other libraries of the JVM, such as OkHttp.
func (c *client) isJava() (bool, error) {
	const prefaceSize, frameHeaderSize = 24, 9
	const noPayload, javaSetting = "\x00\x00\x00", "\x00\x01\x00\x00\x40\x00"
	_ = c.SetReadDeadline(time.Now().Add(headTimeout))
	defer func() { _ = c.SetReadDeadline(time.Time{}) }()
	return readHead(&c.peer, func(r *bufio.Reader) (bool, error) {
		head, err := r.Peek(prefaceSize + frameHeaderSize)
		if err != nil || bytes.HasPrefix(head[prefaceSize:], []byte(noPayload)) {
			return false, err
		}
		head, err = r.Peek(len(head) + len(javaSetting))
		return bytes.HasSuffix(head, []byte(javaSetting)), err
	})
}
