package gcp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/api/googleapi"

	"github.com/proxyfleet/fleet/provider/gcp/internal/compute"
)

const (
	// requestTime is how long one request may take.
	requestTime = 30 * time.Second
	// maxAnswer bounds an answer. The largest is a page of 500 machines, each with its metadata.
	maxAnswer = 300 << 20
)

// errUnexpectedResponse means that a response is not the requested resource, and so proves nothing.
var errUnexpectedResponse = errors.New("no answer of the Compute Engine API")

// client calls the API. It connects at the first request, because finding credentials may need the network, and again after a failure,
// so that it finds credentials that are added later.
type client struct {
	settings settings
	root     string // the URL of the API, with a final slash
	tracers  trace.TracerProvider
	base     http.RoundTripper

	opening chan struct{} // holds a token while a call connects
	opened  *http.Client
}

func newClient(s settings, tracers trace.TracerProvider) *client {
	base := http.DefaultTransport.(*http.Transport).Clone()
	base.MaxIdleConnsPerHost = 8
	// Google's auth library reads the same variable, and refuses credentials of another universe.
	endpoint := cmp.Or(s.Endpoint, "https://compute."+cmp.Or(os.Getenv("GOOGLE_CLOUD_UNIVERSE_DOMAIN"), "googleapis.com"))
	root := strings.TrimSuffix(endpoint, "/") + "/compute/v1/"
	return &client{settings: s, root: root, tracers: tracers, base: bounded{base}, opening: make(chan struct{}, 1)}
}

// open returns the authenticated HTTP client, and connects first if necessary. Connecting continues after ctx ends, for the next caller.
func (c *client) open(ctx context.Context) (*http.Client, error) {
	select {
	case c.opening <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c.opened != nil {
		defer func() { <-c.opening }()
		return c.opened, nil
	}
	done := make(chan error, 1)
	var conn *http.Client
	go func() {
		defer func() { <-c.opening }()
		var err error
		if conn, err = c.connect(); err == nil {
			c.opened = conn
		}
		done <- err
	}()
	select {
	case err := <-done:
		return conn, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (c *client) connect() (*http.Client, error) {
	authorized, err := c.settings.authorized(traced(c.base, c.tracers))
	if err != nil {
		return nil, err
	}
	authorized.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return authorized, nil
}

// traced records a span per request. It disables the global propagator and meter, which are of no use here.
func traced(base http.RoundTripper, tracers trace.TracerProvider) http.RoundTripper {
	return otelhttp.NewTransport(base, otelhttp.WithTracerProvider(tracers), otelhttp.WithMeterProvider(noop.NewMeterProvider()),
		otelhttp.WithPropagators(propagation.NewCompositeTextMapPropagator()))
}

// request is a request to the API.
type request struct {
	method string
	path   string // below the API's root, escaped
	query  url.Values
	body   []byte
}

// call sends r once, because retries belong to the reconciler, and decodes the response. An error response is a [googleapi.Error].
func call[T any](ctx context.Context, c *client, r request) (T, error) {
	var zero T
	body, err := c.send(ctx, r)
	if err != nil {
		return zero, err
	}
	var result *T
	if json.Unmarshal(body, &result) != nil || result == nil {
		return zero, errUnexpectedResponse // the cause might quote metadata
	}
	return *result, nil
}

func (c *client) send(ctx context.Context, r request) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	req, err := http.NewRequestWithContext(ctx, r.method, c.root+r.path, bytes.NewReader(r.body))
	if err != nil {
		return nil, err
	}
	req.URL.RawQuery = r.query.Encode()
	req.Header.Set("Content-Type", "application/json")
	resp, err := conn.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	return body, googleapi.CheckResponseWithBody(resp, body)
}

// zonal returns the path of a collection or a resource in a zone.
func zonal(project, zone string, names ...string) string {
	parts := append([]string{"projects", project, "zones", zone}, names...)
	for i, part := range parts {
		parts[i] = url.PathEscape(part)
	}
	return strings.Join(parts, "/")
}

// paging returns the query for a page. The first page has no token.
func paging(size int, token string) url.Values {
	query := url.Values{"maxResults": {strconv.Itoa(size)}}
	if token != "" {
		query.Set("pageToken", token)
	}
	return query
}

// aggregated returns the request for a page of a collection in all zones. An unreachable zone does not make it fail.
func (c *client) aggregated(collection, filter string, size int, token string) request {
	query := paging(size, token)
	query.Set("returnPartialSuccess", "true")
	if filter != "" {
		query.Set("filter", filter)
	}
	return request{method: http.MethodGet, path: "projects/" + c.settings.Project + "/aggregated/" + collection, query: query}
}

// insert asks for a machine, and returns the operation that makes it.
func (c *client) insert(ctx context.Context, zone, requestID string, vm compute.Instance) (compute.Operation, error) {
	body, err := json.Marshal(vm)
	if err != nil {
		return compute.Operation{}, err
	}
	op, err := call[compute.Operation](ctx, c, request{
		method: http.MethodPost, path: zonal(c.settings.Project, zone, "instances"), query: url.Values{"requestId": {requestID}}, body: body,
	})
	if err == nil && op.Name == "" {
		return compute.Operation{}, errUnexpectedResponse
	}
	return op, err
}

// get returns a machine.
func (c *client) get(ctx context.Context, at place) (compute.Instance, error) {
	vm, err := call[compute.Instance](ctx, c, request{method: http.MethodGet, path: zonal(at.project, at.zone, "instances", at.name)})
	if err == nil && (vm.Name != at.name || vm.ID == 0) {
		return compute.Instance{}, errUnexpectedResponse
	}
	return vm, err
}

// delete begins the deletion of the machine that has a numeric id, and returns the name of the operation that deletes it.
func (c *client) delete(ctx context.Context, at place, id string) (operation string, err error) {
	op, err := call[compute.Operation](ctx, c, request{method: http.MethodDelete, path: zonal(at.project, at.zone, "instances", id)})
	return op.Name, err
}

// operation returns an operation on the machine in a place.
func (c *client) operation(ctx context.Context, at place, name string) (compute.Operation, error) {
	op, err := call[compute.Operation](ctx, c, request{method: http.MethodGet, path: zonal(at.project, at.zone, "operations", name)})
	if err == nil && op.Name != name {
		return compute.Operation{}, errUnexpectedResponse
	}
	return op, err
}

// operationsPage returns a page of the operations of a zone, the youngest first.
func (c *client) operationsPage(ctx context.Context, zone, token string) (compute.OperationPage, error) {
	query := paging(pageSize, token)
	query.Set("orderBy", "creationTimestamp desc")
	return call[compute.OperationPage](ctx, c, request{method: http.MethodGet, path: zonal(c.settings.Project, zone, "operations"), query: query})
}

// instancesPage returns a page of the matching machines of all zones. Unreachable zones are reported in the page, not as an error.
func (c *client) instancesPage(ctx context.Context, filter string, size int, token string) (compute.InstancePage, error) {
	return call[compute.InstancePage](ctx, c, c.aggregated("instances", filter, size, token))
}

// disksPage returns a page of the matching disks of all reachable zones.
func (c *client) disksPage(ctx context.Context, filter, token string) (compute.DiskPage, error) {
	return call[compute.DiskPage](ctx, c, c.aggregated("disks", filter, pageSize, token))
}

// deleteDisk begins the deletion of a disk. One that a machine uses is refused.
func (c *client) deleteDisk(ctx context.Context, zone, name string) error {
	_, err := call[compute.Operation](ctx, c, request{method: http.MethodDelete, path: zonal(c.settings.Project, zone, "disks", name)})
	return err
}

// bounded limits the size of responses.
type bounded struct{ next http.RoundTripper }

func (t bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	answer.Body = http.MaxBytesReader(nil, answer.Body, maxAnswer)
	return answer, nil
}
