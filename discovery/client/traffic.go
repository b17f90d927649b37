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
func (c *Client) DeliverTraffic(ctx context.Context, b traffic.Batch) (traffic.Receipt, error) {
	older := withoutDetails(b)
	detailed := !slices.Equal(older.Entries, b.Entries) || !slices.Equal(older.Observations, b.Observations)
	if detailed && c.dialect.details.known() {
		receipt, err := c.postTraffic(ctx, b)
		if !refusesField(err) {
			return receipt, err
		}
		c.dialect.details.refuse()
	}
	return c.deliverWithoutDetails(ctx, older)
}

// withoutDetails returns a batch that a server of 0.6.0 accepts.
func withoutDetails(b traffic.Batch) traffic.Batch {
	b.Entries, b.Observations = slices.Clone(b.Entries), slices.Clone(b.Observations)
	for i := range b.Entries {
		c := &b.Entries[i].Counts
		c.Assets = 0
		c.Reported = 0
		c.FailedAtSite = 0
		c.FailedAtProxy = 0
	}
	for i := range b.Observations {
		b.Observations[i].Host = ""
		b.Observations[i].Suspect.OfProxy = false
	}
	return b
}

func (c *Client) deliverWithoutDetails(ctx context.Context, b traffic.Batch) (traffic.Receipt, error) {
	if !slices.ContainsFunc(b.Entries, func(e traffic.Entry) bool { return e.Country != "" }) {
		return c.deliverWithoutCountries(ctx, b)
	}
	if c.dialect.country.known() {
		receipt, err := c.postTraffic(ctx, b)
		if !refusesField(err) {
			return receipt, err
		}
		c.dialect.country.refuse()
	}
	older := b
	older.Entries = slices.Clone(b.Entries)
	for i := range older.Entries {
		older.Entries[i].Country = ""
	}
	receipt, err := c.deliverWithoutCountries(ctx, older)
	return forEachCountry(receipt, b.Entries), err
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

func (c *Client) deliverWithoutCountries(ctx context.Context, b traffic.Batch) (traffic.Receipt, error) {
	if c.dialect.observations.known() {
		receipt, err := c.postTraffic(ctx, b)
		if !refusesField(err) {
			return receipt, err
		}
		c.dialect.observations.refuse()
	}
	if b.Entries, b.Observations = slices.Clone(b.Entries), nil; len(b.Entries) == 0 {
		return traffic.Receipt{}, nil
	}
	for i := range b.Entries {
		b.Entries[i].Pageless = 0
	}
	return c.postTraffic(ctx, b)
}

func (c *Client) postTraffic(ctx context.Context, b traffic.Batch) (traffic.Receipt, error) {
	var receipt traffic.Receipt
	err := c.do(ctx, call{method: http.MethodPost, path: "/v1/traffic", body: b, once: true, into: &receipt, mayBeEmpty: true})
	if answered, ok := errors.AsType[*APIError](err); ok && (answered.Code == wire.NotFound || answered.Code == wire.NotSupported) {
		err = nil
	}
	return receipt, err
}
