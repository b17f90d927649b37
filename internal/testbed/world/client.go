package world

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/url"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// maxPage bounds what Get reads.
const maxPage = 16 << 20

// Client returns a client that trusts the world's CA, and sends everything through the proxy or gateway at a URL.
func (w *World) Client(proxyURL string) *http.Client {
	transport := &http.Transport{
		Proxy:           func(*http.Request) (*url.URL, error) { return url.Parse(proxyURL) },
		DialContext:     w.net.Dial,
		TLSClientConfig: &tls.Config{RootCAs: w.Roots, MinVersion: tls.VersionTLS12},
	}
	w.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: poll.Patience}
}

// Get returns the text of a page. A status other than 200 is an error.
func Get(ctx context.Context, c *http.Client, page string) (string, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, page, http.NoBody)
	if err != nil {
		return "", err
	}
	response, err := c.Do(r)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxPage))
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s: %s: %s", page, response.Status, text)
	}
	return string(text), err
}
