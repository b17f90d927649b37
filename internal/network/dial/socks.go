package dial

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
)

// The numbers of SOCKS5 (RFC 1928) and of its login by user name and password (RFC 1929).
const (
	socksVersion      = 5
	socksNoLogin      = 0x00
	socksPassword     = 0x02
	socksNoMethod     = 0xff
	socksLoginVersion = 1
	socksConnect      = 1
	socksIPv4         = 1
	socksName         = 3
	socksIPv6         = 4
	socksNotAllowed   = 2
	// The replies from socksNoNetwork to socksTTLExpired mean that the destination is unreachable.
	socksNoNetwork  = 3
	socksTTLExpired = 6
	// socksMaxText is the longest host, user name or password: its length is one byte.
	socksMaxText = 255
)

const (
	errNotSOCKS     protocolError = "the answer is not SOCKS5"
	errSOCKSMethod  protocolError = "the proxy chose a way to log in that was not offered"
	errLoginTooLong refusalError  = "SOCKS5 cannot carry a user name or password of over 255 bytes"
)

// socks asks a SOCKS5 proxy for a tunnel, and returns what was read beyond the reply. Package golang.org/x/net/proxy could, but
// tells neither in which stage it failed nor whether the proxy refused the credentials, except in prose.
func (h *handshake) socks(host string, port uint16) ([]byte, error) {
	if err := h.greet(); err != nil {
		return nil, err
	}
	h.stage = AskingSOCKS
	request := h.buffer[:0]
	request = append(request, socksVersion, socksConnect, 0)
	switch address, err := netip.ParseAddr(host); {
	case err != nil:
		request = appendText(append(request, socksName), host)
	case address.Is4():
		request = append(append(request, socksIPv4), address.AsSlice()...)
	default:
		request = append(append(request, socksIPv6), address.AsSlice()...)
	}
	if _, err := h.conn.Write(binary.BigEndian.AppendUint16(request, port)); err != nil {
		return nil, err
	}
	return h.readReply()
}

// greet negotiates the login method, and logs in.
func (h *handshake) greet() error {
	user, password := h.proxy.login()
	if max(len(user), len(password)) > socksMaxText {
		h.stage = LoggingIn
		return errLoginTooLong
	}
	h.stage = Greeting
	methods := []byte{2, socksNoLogin, socksPassword}
	if h.proxy.anonymous() {
		methods = []byte{1, socksNoLogin}
	}
	switch version, method, err := h.exchange(append(append(h.buffer, socksVersion), methods...)); {
	case err != nil:
		return err
	case version != socksVersion:
		return errNotSOCKS
	case method == socksNoLogin:
		return nil
	case method == socksPassword && !h.proxy.anonymous():
		return h.logIn(user, password)
	case method == socksNoMethod:
		h.stage = LoggingIn
		return h.proxy.loginRefused("every way to log in that was offered")
	default:
		return errSOCKSMethod
	}
}

// logIn sends user name and password. Many proxies refuse them by closing the connection.
func (h *handshake) logIn(user, password string) error {
	h.stage = LoggingIn
	_, status, err := h.exchange(appendText(appendText(append(h.buffer, socksLoginVersion), user), password))
	if err == nil && status != 0 {
		return h.proxy.loginRefused("in its answer to user name and password")
	}
	return err
}

// exchange sends a message and reads its answer of two bytes.
func (h *handshake) exchange(message []byte) (version, code byte, err error) {
	if _, err := h.conn.Write(message); err != nil {
		return 0, 0, err
	}
	answer := h.buffer[:2]
	_, err = io.ReadFull(h.conn, answer)
	return answer[0], answer[1], err
}

// readReply reads the reply to the request, usually with one system call, and returns what was read beyond it.
func (h *handshake) readReply() ([]byte, error) {
	reply := h.buffer
	for length := 2; ; {
		n, err := io.ReadAtLeast(h.conn, reply[len(reply):cap(reply)], length-len(reply))
		reply = reply[:len(reply)+n]
		switch {
		case err != nil:
			return nil, err
		case reply[0] != socksVersion:
			return nil, errNotSOCKS
		case reply[1] != 0:
			h.reply = reply[1]
			return nil, refusalError("the proxy answered the SOCKS5 request with: " + socksReply(h.reply))
		}
		if length, err = replyLength(reply); err != nil {
			return nil, err
		}
		if len(reply) >= length {
			return reply[length:], nil
		}
	}
}

// replyLength returns the least length of a reply that has this start.
func replyLength(start []byte) (int, error) {
	const head, port = 4, 2 // the head is version, reply, a reserved byte and the type of the address
	if len(start) <= head {
		return head + 1, nil
	}
	switch start[head-1] {
	case socksIPv4:
		return head + net.IPv4len + port, nil
	case socksIPv6:
		return head + net.IPv6len + port, nil
	case socksName:
		return head + 1 + int(start[head]) + port, nil
	default:
		return 0, errProtocol
	}
}

func appendText(b []byte, text string) []byte { return append(append(b, byte(len(text))), text...) }

// socksReply puts the reply of a proxy that did not connect into words.
func socksReply(code byte) string {
	replies := [...]string{
		1: "general failure",
		2: "not allowed by the rules",
		3: "network unreachable",
		4: "host unreachable",
		5: "connection refused",
		6: "TTL expired",
		7: "command not supported",
		8: "type of address not supported",
	}
	if int(code) < len(replies) {
		return replies[code]
	}
	return fmt.Sprintf("unknown code %d", code)
}
