package quota

import (
	"cmp"
	"net/http"
	"strconv"
	"time"

	"github.com/dunglas/httpsfv"

	"github.com/proxyfleet/fleet/lease"
)

// structured reads the header RateLimit: a list of limits since draft 8, and a dictionary in draft 7. Both are HTTP structured fields.
func structured(lines []string, h http.Header, now time.Time) lease.Quota {
	if !bounded(lines) {
		return lease.Quota{}
	}
	if limits, err := httpsfv.UnmarshalList(lines); err == nil {
		return tightest(limits, h, now)
	}
	d, err := httpsfv.UnmarshalDictionary(lines)
	if err != nil {
		return lease.Quota{}
	}
	return statement{limit: member(d, "limit"), remaining: member(d, "remaining"), reset: member(d, "reset")}.quota(h, now)
}

// tightest returns the limit of a list that runs out first. It skips limits on anything but requests, such as bytes.
func tightest(limits httpsfv.List, h http.Header, now time.Time) lease.Quota {
	var policies httpsfv.List
	if lines := h["Ratelimit-Policy"]; len(lines) > 0 && bounded(lines) {
		policies, _ = httpsfv.UnmarshalList(lines) // a limit has a meaning without its policy
	}
	var q lease.Quota
	for _, m := range limits {
		limit, ok := m.(httpsfv.Item)
		if !ok {
			continue
		}
		policy := named(policies, text(limit.Value))
		if unit := param(policy, "qu"); unit != "" && unit != "requests" {
			continue
		}
		q = tighter(q, statement{
			limit:     param(policy, "q"),
			remaining: cmp.Or(param(limit, "r"), param(limit, "a")),
			reset:     cmp.Or(param(limit, "t"), param(limit, "w")),
		}.quota(h, now))
	}
	return q
}

// bounded reports whether a header is short enough to parse.
func bounded(lines []string) bool {
	size := 0
	for _, line := range lines {
		size += len(line) + len(",")
	}
	return size <= maxField
}

// named returns the policy with a name, or the zero Item.
func named(policies httpsfv.List, name string) httpsfv.Item {
	for _, m := range policies {
		if policy, ok := m.(httpsfv.Item); ok && text(policy.Value) == name {
			return policy
		}
	}
	return httpsfv.Item{}
}

func member(d *httpsfv.Dictionary, key string) string {
	m, _ := d.Get(key)
	item, _ := m.(httpsfv.Item)
	return text(item.Value)
}

func param(item httpsfv.Item, key string) string {
	if item.Params == nil {
		return ""
	}
	value, _ := item.Params.Get(key)
	return text(value)
}

// text returns a value as the other dialects would write it, so that all are checked alike.
func text(value any) string {
	switch v := value.(type) {
	case nil:
		return ""
	case int64:
		return strconv.FormatInt(v, 10)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case string:
		return v
	case httpsfv.Token:
		return string(v)
	}
	return "?" // present, but neither a number nor a name
}
