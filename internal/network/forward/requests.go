package forward

import "bytes"

// The types of TLS records.
const (
	changeCipherSpec = 20 + iota
	alert
	handshake
	applicationData
)

const (
	recordHeader = 5
	// maxFinished separates the Finished of TLS 1.2 from the second ClientHello of TLS 1.3. Either follows a ChangeCipherSpec.
	maxFinished = 100
	// maxAlert is the size of an alert of TLS 1.3, which looks like data, with the padding of Java. Every request is longer.
	maxAlert = 40
)

// Requests finds the requests in a tunnel without decrypting it: in HTTP/1.1, bytes from the client after bytes from the site
// begin one. That also holds for the messages of a TLS handshake, so it follows the headers of the records up to the first request.
// The zero value is ready.
type Requests struct {
	stage       stage
	partial     []byte // the start of a record of the handshake
	secure      bool
	multiplexed bool
	answered    bool // since the last request
}

// stage is what the client sends next.
type stage uint8

const (
	hello stage = iota
	keys
	finished
	firstRequest
	laterRequests
)

// Another takes the arguments of [Tunnel.Sending], and reports whether the message begins a request other than the first.
func (r *Requests) Another(message []byte, answered bool) bool {
	if r.stage != laterRequests {
		r.followHandshake(message)
		return false
	}
	answered = answered || r.answered
	closing := r.secure && (message[0] == alert || len(message) <= maxAlert)
	r.answered = answered && closing
	return answered && !closing
}

// Multiplexed reports whether the client has offered HTTP/2, in which a change of direction means nothing.
func (r *Requests) Multiplexed() bool { return r.multiplexed }

func (r *Requests) followHandshake(message []byte) {
	if r.secure = r.secure || message[0] == handshake; !r.secure {
		r.stage, r.multiplexed = laterRequests, bytes.HasPrefix(message, []byte("PRI * HTTP/2"))
		return
	}
	rest := message
	if r.partial != nil {
		r.partial = append(r.partial, message...)
		rest = r.partial
	}
	for len(rest) >= recordHeader && r.stage != laterRequests {
		content, after := vector(rest, 3, 2)
		if content == nil {
			break
		}
		r.followRecord(rest[0], content)
		rest = after
	}
	if r.partial = nil; max(len(message), len(rest)) >= shortMessage { // the kernel may copy what follows
		r.stage = laterRequests
	} else if len(rest) > 0 && r.stage != laterRequests {
		r.partial = bytes.Clone(rest)
	}
}

func (r *Requests) followRecord(kind byte, content []byte) {
	switch {
	case r.stage == hello:
		r.stage, r.multiplexed = keys, offersHTTP2(content)
	case r.stage == firstRequest:
		r.stage = laterRequests
	case kind == changeCipherSpec:
		r.stage = finished
	case kind == applicationData, r.stage == finished && len(content) <= maxFinished: // the Finished of TLS 1.3, or of 1.2
		r.stage = firstRequest
	}
}

// offersHTTP2 reports whether a ClientHello (RFC 8446, section 4.1.2) lists the protocol h2.
func offersHTTP2(clientHello []byte) bool {
	const beforeSession, alpn = 38, "\x00\x10"
	_, rest := vector(clientHello, beforeSession, 1)
	_, rest = vector(rest, 0, 2) // cipher suites
	_, rest = vector(rest, 0, 1) // compression methods
	extensions, _ := vector(rest, 0, 2)
	for len(extensions) > 0 && !bytes.HasPrefix(extensions, []byte(alpn)) {
		_, extensions = vector(extensions, 2, 2)
	}
	protocols, _ := vector(extensions, 4, 2)
	return bytes.Contains(protocols, []byte("\x02h2"))
}

// vector skips some bytes, reads a length of some width, and splits what follows there. Both results are nil if b is too short.
func vector(b []byte, skip, width int) (content, rest []byte) {
	if len(b) < skip+width {
		return nil, nil
	}
	length := 0
	for _, digit := range b[skip : skip+width] {
		length = length<<8 | int(digit)
	}
	if b = b[skip+width:]; len(b) < length {
		return nil, nil
	}
	return b[:length], b[length:]
}
