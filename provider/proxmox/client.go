package proxmox

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
	"github.com/proxyfleet/fleet/secret"
)

const (
	requestTime = 30 * time.Second
	// maxResponse bounds a response. The largest lists all guests of the cluster, with less than 1 KiB each.
	maxResponse = 64 << 20
)

// client calls the API at one endpoint. It never retries: that belongs to the reconciler.
type client struct {
	http          *http.Client
	endpoint      string
	authorization secret.Text
	online        map[string]bool // by node, when the client connected
}

// route joins the escaped segments of a path.
func route(segments ...string) string {
	var b strings.Builder
	for _, s := range segments {
		b.WriteString("/" + url.PathEscape(s))
	}
	return b.String()
}

func (c *client) get(ctx context.Context, path string, query url.Values, result any) error {
	return c.call(ctx, http.MethodGet, path, query, result)
}

// call sends parameters as a form for POST, and else in the URL.
func (c *client) call(ctx context.Context, method, path string, parameters url.Values, result any) error {
	if method == http.MethodPost {
		return c.send(ctx, method, path, "application/x-www-form-urlencoded", []byte(parameters.Encode()), result)
	}
	if len(parameters) > 0 {
		path += "?" + parameters.Encode()
	}
	return c.send(ctx, method, path, "", nil, result)
}

// send sends a body of known length, because the server refuses chunks, and decodes the data of the response.
func (c *client) send(ctx context.Context, method, path, contentType string, body []byte, result any) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, method, strings.TrimSuffix(c.endpoint, "/")+"/api2/json"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", c.authorization.Reveal())
	if contentType != "" {
		request.Header.Set("Content-Type", contentType)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return transportFailure(err)
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return responseFailure(response, content)
	}
	var envelope struct{ Data *json.RawMessage }
	if json.Unmarshal(content, &envelope) != nil || envelope.Data == nil || json.Unmarshal(*envelope.Data, result) != nil {
		return unexpected(path)
	}
	return nil
}

// unexpected returns the error for a response that proves nothing, such as the login page of a reverse proxy.
func unexpected(what string) error {
	return backend.Errorf(provider.ErrTransient, unexpectedResponse, "%s: not a response of the Proxmox VE API", what)
}

// flag is a boolean of the API, which writes them as numbers.
type flag bool

func (f *flag) UnmarshalJSON(text []byte) error {
	word := strings.Trim(string(text), `"`)
	*f = word == "1" || word == "true"
	return nil
}
