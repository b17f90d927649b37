package client

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/traffic"
)

type (
	// Traffic is what the server has counted.
	Traffic = wire.Traffic
	// TrafficOfClient has the counts of one client.
	TrafficOfClient = wire.ClientTraffic
)

var _ traffic.ReceiptSink = (*Client)(nil)

// GetTraffic returns the counts in total, by client and by minute. Those of proxies and targets come with their lists.
func (c *Client) GetTraffic(ctx context.Context) (Traffic, error) {
	var t Traffic
	err := c.do(ctx, call{method: http.MethodGet, path: "/v1/traffic", into: &t})
	return t, err
}

// AddTraffic implements [traffic.Sink]. It discards the batch if the server counts no traffic, like those up to 0.2.0. A server of
// 0.3.0 gets only the counts that it knows.
func (c *Client) AddTraffic(ctx context.Context, b traffic.Batch) error {
	_, err := c.DeliverTraffic(ctx, b)
	return err
}

// DeliverTraffic implements [traffic.ReceiptSink].
func (c *Client) DeliverTraffic(ctx context.Context, b traffic.Batch) (receipt traffic.Receipt, err error) {
	hasCountry := func(e traffic.Entry) bool { return e.Country != "" }
	err = c.dialect.traffic.send(b, func(known traffic.Batch) (err error) {
		if len(known.Entries)+len(known.Observations) == 0 && len(b.Observations) > 0 { // the server knows nothing of what there is to tell
			return nil
		}
		receipt, err = c.postTraffic(ctx, known)
		if slices.ContainsFunc(b.Entries, hasCountry) && !slices.ContainsFunc(known.Entries, hasCountry) {
			receipt = forEachCountry(receipt, b.Entries)
		}
		return err
	})
	return receipt, err
}

// forEachCountry extends what an older server has said of a proxy to the entries with a country.
func forEachCountry(r traffic.Receipt, entries []traffic.Entry) traffic.Receipt {
	for _, e := range entries {
		if e.Country != "" && slices.Contains(r.Limited, e.Proxy) {
			r.Limited = append(r.Limited, e.ReceiptKey())
		}
		if closure, closed := r.Closed[e.Proxy]; closed {
			r.Closed[e.ReceiptKey()] = closure
		}
	}
	return r
}

func (c *Client) postTraffic(ctx context.Context, b traffic.Batch) (traffic.Receipt, error) {
	var receipt traffic.Receipt
	err := c.do(ctx, call{method: http.MethodPost, path: "/v1/traffic", body: b, once: true, into: &receipt, mayBeEmpty: true})
	if answered, ok := errors.AsType[*APIError](err); ok && (answered.Code == wire.NotFound || answered.Code == wire.NotSupported) {
		err = nil
	}
	return receipt, err
}
