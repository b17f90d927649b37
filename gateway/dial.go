package gateway

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"github.com/proxyfleet/fleet/gateway/internal/socks5"
	"github.com/proxyfleet/fleet/lease"
)

// dialTimeout bounds the connection to a proxy.
const dialTimeout = 10 * time.Second

// errUnusable marks the failures that cannot be the destination's.
var errUnusable = errors.New("the proxy is unusable")

func unusable(err error) error { return fmt.Errorf("%w: %w", errUnusable, err) }

// connect returns a connection to a proxy, with a deadline for its handshakes.
func (g *Gateway) connect(ctx context.Context, network, proxy string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, min(dialTimeout, g.cfg.Timeout))
	defer cancel()
	conn, err := g.cfg.DialContext(ctx, network, proxy)
	if err == nil {
		_ = conn.SetDeadline(time.Now().Add(g.cfg.Timeout))
	}
	return conn, err
}

// dial opens a tunnel through a proxy.
func (g *Gateway) dial(ctx context.Context, proxy lease.Endpoint, to address) (*peer, error) {
	conn, err := g.connect(ctx, "tcp", addressOf(proxy))
	if err != nil {
		return nil, unusable(err)
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	far := &peer{Conn: conn}
	if err := g.handshake(ctx, far, proxy, to); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return far, nil
}

func (g *Gateway) handshake(ctx context.Context, far *peer, proxy lease.Endpoint, to address) error {
	name, password := proxy.User.Reveal(), proxy.Password.Reveal()
	switch proxy.Scheme {
	case "socks5", "socks5h":
		if err := socks5.Login(far, name, password); err != nil {
			return unusable(err)
		}
		return socks5.Connect(far, to.host, to.port)
	case "https":
		secured := tls.Client(far.Conn, &tls.Config{ServerName: proxy.Host, RootCAs: g.cfg.ProxyRoots, MinVersion: tls.VersionTLS12})
		if err := secured.HandshakeContext(ctx); err != nil {
			return unusable(err)
		}
		far.Conn = secured
	}
	return sendConnect(far, to.String(), name, password)
}

func sendConnect(far *peer, hostPort, name, password string) error {
	request := "CONNECT " + hostPort + " HTTP/1.1\r\nHost: " + hostPort + "\r\n"
	if name != "" || password != "" {
		request += "Proxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(name+":"+password)) + "\r\n"
	}
	if _, err := io.WriteString(far, request+"\r\n"); err != nil {
		return unusable(err)
	}
	status, err := readHead(far, readStatus)
	switch {
	case err != nil:
		return fmt.Errorf("waiting for the answer to CONNECT: %w", err)
	case status == http.StatusProxyAuthRequired:
		return unusable(errors.New("it refused its credentials"))
	case status/100 != 2:
		return fmt.Errorf("the proxy answered CONNECT with status %d", status)
	}
	return nil
}

// readStatus returns the final status of an answer to CONNECT. Its errors quote nothing, because a proxy may echo its credentials.
func readStatus(r *bufio.Reader) (int, error) {
	for {
		resp, err := http.ReadResponse(r, nil) //nolint:bodyclose // what follows the head is the tunnel
		if _, isNetwork := errors.AsType[net.Error](err); isNetwork || errors.Is(err, io.ErrUnexpectedEOF) {
			return 0, err
		}
		if err != nil {
			return 0, unusable(errors.New("its answer is not HTTP"))
		}
		if resp.StatusCode >= http.StatusOK {
			return resp.StatusCode, nil
		}
	}
}
