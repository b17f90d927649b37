package client

import (
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/discovery/internal/wire"
	"github.com/proxyfleet/fleet/lease"
)

// recheckFields is how long the client omits fields that the server has refused. The server may be upgraded meanwhile.
const recheckFields = time.Minute

// dialect remembers the fields that an older server does not know, so that not every call is sent twice.
type dialect struct {
	exclude                    field // and spread
	stay, follows              field
	client                     field
	details                    field // of counts and observations: see withoutDetails
	country                    field
	observations               field // and pageless
	cause                      field
	quota                      field // and confirmed
	took, detected, retryAfter field
}

// field is a field of a request that was added after the first release.
type field struct{ refused atomic.Pointer[time.Time] }

func (f *field) refuse() { f.refused.Store(new(time.Now())) }

func (f *field) known() bool {
	at := f.refused.Load()
	return at == nil || time.Since(*at) >= recheckFields
}

// refusesField reports whether the server does not know a field of the request. Released servers say so only in the message.
func refusesField(err error) bool {
	e, ok := errors.AsType[*APIError](err)
	return ok && e.Code == wire.InvalidRequest && strings.HasPrefix(e.Message, "unknown field")
}

// translateRequest returns a request without the fields that the server has refused.
func (d *dialect) translateRequest(r lease.Request) lease.Request {
	if !d.client.known() {
		r.Client = ""
	}
	if !d.follows.known() {
		r.Follows = ""
	}
	if !d.stay.known() {
		r.Stay = 0
	}
	if !d.exclude.known() {
		r.Exclude = nil
		r.Spread = false
	}
	return r
}

// deliver sends a notice. An older server refuses the newer fields of a report, and gets it again without them.
func (d *dialect) deliver(n notice, send func(call) error) error {
	for {
		n.report = d.translate(n.report)
		err := send(n.call())
		if !refusesField(err) || !d.dropNewest(n.report) {
			return err
		}
	}
}

// translate returns a report without the fields that the server has refused.
func (d *dialect) translate(r wire.ReportRequest) wire.ReportRequest {
	if !d.cause.known() {
		r.Cause = ""
	}
	if !d.quota.known() {
		r.Confirmed, r.Quota = false, wire.Quota{}
	}
	if !d.took.known() {
		r.TookMillis = 0
	}
	if !d.detected.known() {
		r.Detected = false
	}
	if !d.retryAfter.known() {
		r.RetryAfterSeconds = 0
	}
	return r
}

// dropNewest marks the newest field of a refused report as unknown, and reports whether there is one.
func (d *dialect) dropNewest(r wire.ReportRequest) bool {
	switch {
	case r.Cause != "":
		d.cause.refuse()
	case r.Confirmed, r.Quota != wire.Quota{}:
		d.quota.refuse()
	case r.TookMillis > 0:
		d.took.refuse()
	case r.Detected:
		d.detected.refuse()
	case r.RetryAfterSeconds > 0:
		d.retryAfter.refuse()
	default:
		return false
	}
	return true
}
