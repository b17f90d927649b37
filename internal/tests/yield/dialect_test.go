package yield

import (
	"fmt"
	"maps"
	"math"
	"net/http"
	"time"
)

// A dialect states a quota in the headers of an answer.
type dialect func(r *request, q quota)

func (r *request) set(name string, value any) {
	if r.announced == nil {
		r.announced = fields{}
	}
	r.announced[name] = fmt.Sprint(value)
}

func wholeSeconds(d time.Duration) int { return int(math.Ceil(d.Seconds())) }

func unixReset(q quota) int64 { return time.Now().Add(q.reset + time.Second - 1).Unix() }

func (r *request) setThree(prefix string, limit, left, reset any) {
	r.set(prefix+"Limit", limit)
	r.set(prefix+"Remaining", left)
	r.set(prefix+"Reset", reset)
}

func express(r *request, q quota) { r.setThree("X-RateLimit-", q.limit, q.left, unixReset(q)) }

// flexible is what the README of rate-limiter-flexible suggests. Even a page has a Retry-After.
func flexible(r *request, q quota) {
	express(r, q)
	r.set("Retry-After", fmt.Sprintf("%.3f", q.reset.Seconds()))
}

func draft8(r *request, q quota) {
	r.set("RateLimit", fmt.Sprintf(`"default"; r=%d; t=%d`, q.left, wholeSeconds(q.reset)))
	r.set("RateLimit-Policy", fmt.Sprintf(`"default"; q=%d; w=%d; pk=:MTJjYTE3YjQ5YWYy:`, q.limit, wholeSeconds(q.period)))
}

func draft6(r *request, q quota) {
	r.setThree("RateLimit-", q.limit, q.left, wholeSeconds(q.reset))
	r.set("RateLimit-Policy", fmt.Sprintf("%d;w=%d", q.limit, wholeSeconds(q.period)))
}

func dialects() map[string]dialect {
	return map[string]dialect{
		"express": express, "flexible": flexible, "draft6": draft6, "draft8": draft8,
		"draft7": func(r *request, q quota) {
			r.set("RateLimit", fmt.Sprintf("limit=%d, remaining=%d, reset=%d", q.limit, q.left, wholeSeconds(q.reset)))
			r.set("RateLimit-Policy", fmt.Sprintf("%d;w=%d", q.limit, wholeSeconds(q.period)))
		},
		"draft12": func(r *request, q quota) {
			r.set("RateLimit", fmt.Sprintf(`"default";a=%d;w=%d`, q.left, wholeSeconds(q.reset)))
			r.set("RateLimit-Policy", fmt.Sprintf(`"default";q=%d;w=%d`, q.limit, wholeSeconds(q.period)))
		},
		"github": func(r *request, q quota) {
			express(r, q)
			r.set("X-RateLimit-Used", q.limit-q.left)
			r.set("X-RateLimit-Resource", "core")
		},
		"reddit": func(r *request, q quota) {
			r.set("X-Ratelimit-Used", q.limit-q.left)
			r.set("X-Ratelimit-Remaining", fmt.Sprintf("%d.0", q.left))
			r.set("X-Ratelimit-Reset", wholeSeconds(q.reset))
		},
		"shopify": func(r *request, q quota) {
			if r.set("X-Shopify-Shop-Api-Call-Limit", fmt.Sprintf("%d/%d", q.limit-q.left, q.limit)); !q.allowed {
				r.set("Retry-After", fmt.Sprintf("%d.0", wholeSeconds(q.wait)))
			}
		},
		"laravel": func(r *request, q quota) {
			r.set("X-RateLimit-Limit", q.limit)
			if r.set("X-RateLimit-Remaining", q.left); !q.allowed {
				r.set("X-RateLimit-Reset", unixReset(q))
				r.set("Retry-After", wholeSeconds(q.wait))
			}
		},
		"kong": func(r *request, q quota) {
			r.setThree("RateLimit-", q.limit, q.left, wholeSeconds(q.reset))
			if unit := map[time.Duration]string{time.Second: "Second", time.Minute: "Minute"}[q.period]; unit != "" {
				r.set("X-RateLimit-Limit-"+unit, q.limit)
				r.set("X-RateLimit-Remaining-"+unit, q.left)
			}
		},
		"envoy": func(r *request, q quota) {
			r.setThree("X-RateLimit-", fmt.Sprintf("%d, %[1]d;w=%d", q.limit, wholeSeconds(q.period)), q.left, wholeSeconds(q.reset))
		},
		"mastodon": func(r *request, q quota) {
			r.setThree("X-RateLimit-", q.limit, q.left, time.Now().Add(q.reset).UTC().Format("2006-01-02T15:04:05.000000Z"))
		},
		"x": func(r *request, q quota) { r.setThree("x-rate-limit-", q.limit, q.left, unixReset(q)) },
		"millis": func(r *request, q quota) {
			r.setThree("X-RateLimit-", q.limit, q.left, time.Now().Add(q.reset).UnixMilli())
		},
	}
}

// flaws returns the ways in which a dialect can mislead.
func flaws() map[string]func(dialect) dialect {
	stating := func(change func(*quota)) func(dialect) dialect {
		return func(d dialect) dialect {
			return func(r *request, q quota) {
				change(&q)
				d(r, q)
			}
		}
	}
	return map[string]func(dialect) dialect{
		"too-high":   stating(func(q *quota) { q.limit, q.left = 5*q.limit, q.left+4*q.limit }),
		"too-low":    stating(func(q *quota) { q.limit, q.left = max(q.limit/3, 1), max(q.left-q.limit*2/3, 0) }),
		"none-left":  stating(func(q *quota) { q.left = 0 }),
		"late-reset": stating(func(q *quota) { q.reset *= 2 }),
		"stale":      stale,
		"half-missing": func(d dialect) dialect {
			return func(r *request, q quota) {
				if r.luck("missing") < 0.5 {
					d(r, q)
				}
			}
		},
	}
}

// stale gives a third of the pages the headers of an answer that a cache keeps for a minute.
func stale(d dialect) dialect {
	type entry struct {
		header fields
		stored time.Time
	}
	return func(r *request, q quota) {
		d(r, q)
		switch cached := stateOf[entry](r.site, "cache"); {
		case !q.allowed:
		case time.Since(cached.stored) > time.Minute:
			cached.header, cached.stored = maps.Clone(r.announced), time.Now()
		case r.fate("cached") < 1.0/3:
			r.announced = maps.Clone(cached.header)
			r.set("Date", cached.stored.UTC().Format(http.TimeFormat))
			r.set("Age", int(time.Since(cached.stored).Seconds()))
		}
	}
}
