package gcp

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	compute "cloud.google.com/go/compute/apiv1"
	"cloud.google.com/go/compute/apiv1/computepb"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel/metric/noop"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/api/option"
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
	tracers  trace.TracerProvider
	base     http.RoundTripper

	opening chan struct{} // holds a token while a call connects
	opened  *connection
}

// connection holds the authenticated API clients.
type connection struct {
	http       *http.Client
	instances  *compute.InstancesClient
	disks      *compute.DisksClient
	operations *compute.ZoneOperationsClient
	options    []option.ClientOption
}

func newClient(s settings, tracers trace.TracerProvider) *client {
	base := http.DefaultTransport.(*http.Transport).Clone()
	base.MaxIdleConnsPerHost = 8
	return &client{settings: s, tracers: tracers, base: bounded{base}, opening: make(chan struct{}, 1)}
}

// open returns the connection, and connects first if necessary. Connecting continues after ctx ends, for the next caller.
func (c *client) open(ctx context.Context) (*connection, error) {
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
	var conn *connection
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

func (c *client) connect() (*connection, error) {
	authorized, err := c.settings.authorized(traced(c.base, c.tracers))
	if err != nil {
		return nil, err
	}
	authorized.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	conn := &connection{http: authorized, options: []option.ClientOption{
		// Without a logger of ours, an environment variable would make the library print requests, secrets included.
		option.WithLogger(slog.New(slog.DiscardHandler)),
	}}
	if c.settings.Endpoint != "" {
		conn.options = append(conn.options, option.WithEndpoint(c.settings.Endpoint))
	}
	if conn.instances, err = conn.instancesOver(authorized); err != nil {
		return nil, err
	}
	if conn.disks, err = conn.disksOver(authorized); err != nil {
		return nil, err
	}
	conn.operations, err = conn.operationsOver(authorized)
	return conn, err
}

// traced records a span per request. It disables the global propagator and meter, which are of no use here.
func traced(base http.RoundTripper, tracers trace.TracerProvider) http.RoundTripper {
	return otelhttp.NewTransport(base, otelhttp.WithTracerProvider(tracers), otelhttp.WithMeterProvider(noop.NewMeterProvider()),
		otelhttp.WithPropagators(propagation.NewCompositeTextMapPropagator()))
}

// The library retries reads for up to ten minutes and loses the cause. Clearing its call options leaves retries to the fleet.

func (c *connection) instancesOver(h *http.Client) (*compute.InstancesClient, error) {
	all, err := compute.NewInstancesRESTClient(context.Background(), append(c.options, option.WithHTTPClient(h))...)
	if err != nil {
		return nil, err
	}
	*all.CallOptions = compute.InstancesCallOptions{}
	return all, nil
}

func (c *connection) disksOver(h *http.Client) (*compute.DisksClient, error) {
	all, err := compute.NewDisksRESTClient(context.Background(), append(c.options, option.WithHTTPClient(h))...)
	if err != nil {
		return nil, err
	}
	*all.CallOptions = compute.DisksCallOptions{}
	return all, nil
}

func (c *connection) operationsOver(h *http.Client) (*compute.ZoneOperationsClient, error) {
	all, err := compute.NewZoneOperationsRESTClient(context.Background(), append(c.options, option.WithHTTPClient(h))...)
	if err != nil {
		return nil, err
	}
	*all.CallOptions = compute.ZoneOperationsCallOptions{}
	return all, nil
}

// within returns an HTTP client bound to ctx, because the library's list methods drop their context.
func (c *connection) within(ctx context.Context) *http.Client {
	h := *c.http
	h.Transport = contextual{ctx, c.http.Transport}
	return &h
}

// insert asks for a machine, and returns the operation that makes it.
func (c *client) insert(ctx context.Context, zone, requestID string, vm *computepb.Instance) (*computepb.Operation, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	op, err := conn.instances.Insert(ctx, &computepb.InsertInstanceRequest{
		Project: c.settings.Project, Zone: zone, RequestId: new(requestID), InstanceResource: vm,
	})
	if err != nil {
		return nil, err
	}
	if op.Name() == "" {
		return nil, errUnexpectedResponse
	}
	return op.Proto(), nil
}

// get returns a machine.
func (c *client) get(ctx context.Context, at place) (*computepb.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	vm, err := conn.instances.Get(ctx, &computepb.GetInstanceRequest{Project: at.project, Zone: at.zone, Instance: at.name})
	if err == nil && (vm.GetName() != at.name || vm.GetId() == 0) {
		return nil, errUnexpectedResponse
	}
	return vm, err
}

// delete begins the deletion of the machine that has a numeric id, and returns the name of the operation that deletes it.
func (c *client) delete(ctx context.Context, at place, id string) (operation string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return "", err
	}
	op, err := conn.instances.Delete(ctx, &computepb.DeleteInstanceRequest{Project: at.project, Zone: at.zone, Instance: id})
	if err != nil {
		return "", err
	}
	return op.Name(), nil
}

// operation returns an operation on the machine in a place.
func (c *client) operation(ctx context.Context, at place, name string) (*computepb.Operation, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	op, err := conn.operations.Get(ctx, &computepb.GetZoneOperationRequest{Project: at.project, Zone: at.zone, Operation: name})
	if err == nil && op.GetName() != name {
		return nil, errUnexpectedResponse
	}
	return op, err
}

// operationsPage returns a page of the operations of a zone, the youngest first, and the token of the next page.
func (c *client) operationsPage(ctx context.Context, zone, token string) ([]*computepb.Operation, string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, "", err
	}
	operations, err := conn.operationsOver(conn.within(ctx))
	if err != nil {
		return nil, "", err
	}
	it := operations.List(ctx, &computepb.ListZoneOperationsRequest{
		Project: c.settings.Project, Zone: zone, OrderBy: new("creationTimestamp desc"),
	})
	return it.InternalFetch(pageSize, token)
}

// instancesPage returns a page of the matching machines of all zones. Unreachable zones are reported in the page, not as an error.
func (c *client) instancesPage(ctx context.Context, filter string, size uint32, token string) (*computepb.InstanceAggregatedList, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, err
	}
	instances, err := conn.instancesOver(conn.within(ctx))
	if err != nil {
		return nil, err
	}
	// Versions 1.74.1 and 1.75 of the library have no ReturnPartialSuccess.
	request := &computepb.AggregatedListInstancesRequest{Project: c.settings.Project, ReturnPartialSuccess: new(true)}
	if filter != "" {
		request.Filter = new(filter)
	}
	// Page by page: a page without machines may still say that a zone could not be reached.
	it := instances.AggregatedList(ctx, request)
	if _, _, err := it.InternalFetch(int(size), token); err != nil {
		return nil, err
	}
	page, ok := it.Response.(*computepb.InstanceAggregatedList)
	if !ok {
		return nil, errors.New("the library answered with no list")
	}
	return page, nil
}

// disksPage returns a page of the matching disks of all reachable zones, and the next page token.
func (c *client) disksPage(ctx context.Context, filter, token string) ([]compute.DisksScopedListPair, string, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return nil, "", err
	}
	disks, err := conn.disksOver(conn.within(ctx))
	if err != nil {
		return nil, "", err
	}
	it := disks.AggregatedList(ctx, &computepb.AggregatedListDisksRequest{
		Project: c.settings.Project, Filter: new(filter), ReturnPartialSuccess: new(true),
	})
	return it.InternalFetch(pageSize, token)
}

// deleteDisk begins the deletion of a disk. One that a machine uses is refused.
func (c *client) deleteDisk(ctx context.Context, zone, name string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	conn, err := c.open(ctx)
	if err != nil {
		return err
	}
	_, err = conn.disks.Delete(ctx, &computepb.DeleteDiskRequest{Project: c.settings.Project, Zone: zone, Disk: name})
	return err
}

// contextual replaces the context of every request.
type contextual struct {
	ctx  context.Context
	next http.RoundTripper
}

func (t contextual) RoundTrip(r *http.Request) (*http.Response, error) {
	return t.next.RoundTrip(r.WithContext(t.ctx))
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
