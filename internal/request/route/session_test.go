package route_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/request/route"
	"github.com/proxyfleet/fleet/internal/testbed/recording"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/lease"
)

func TestSessionHasOneLease(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.working("a", "b")
		f.store.Down.Store(true) // so that all ask at once
		time.AfterFunc(time.Second, func() { f.store.Down.Store(false) })
		var all sync.WaitGroup
		for range 2 {
			all.Go(func() { f.equal("request", f.get(shop("s")), "200 a") })
			all.Go(func() { f.equal("tunnel", f.tunnel(shop("s")).get("Connection: close\r\n"), "200 a") })
		}
		all.Wait()
		tunnel := f.tunnel(to("other.test", "s"))
		for range 30 {
			advance(4 * time.Minute)
			f.equal("page", tunnel.get(), "200 a")
		}
		f.equal("grants", &f.store.Grants, "a shop.test")
		tunnel.get("Connection: close\r\n")
		tunnel.Close()
		advance(59 * time.Second)
		f.equal("leases after 59s", f.openLeases(), 1)
		advance(time.Second)
		f.equal("leases after 60s", f.openLeases(), 0)
	})
}

func TestSessionKeepsItsSelector(t *testing.T) {
	eachKind(t, func(f *rig, fetch func(route.Request) string) {
		f.working("a", "b")
		f.equal("first", fetch(via("a", shop("s"))), "200 a")
		f.equal("second", fetch(via("b", shop("s"))), "200 b")
	})
}

func TestSessionReplacesLostLease(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.working("a", "b")
		tunnel := f.tunnel(shop("s"))
		f.store.Remove("default/a")
		advance(2 * time.Minute)
		f.equal("new tunnel", f.tunnelOnce(shop("s")), "200 b")
		f.equal("old tunnel", tunnel.get(), "200 a")
	})
}

func TestBusySessionLeavesDrainingProxy(t *testing.T) {
	asGateway(t, func(f *rig) {
		var first lease.Candidate
		f.site("a", status(200), func(c *lease.Candidate) { first = *c })
		old := f.tunnel(shop("s"))
		f.working("b")
		first.Draining = true
		f.store.Set(first)
		advance(10 * time.Second)

		f.equal("proxy of a new tunnel", f.tunnel(shop("s")).proxy, "b")
		advance(30 * time.Second)
		f.equal("leases of the draining proxy", f.store.Active(first.Key), 1)
		f.equal("page through the old tunnel", old.get("Connection: close\r\n"), "200 a")
		old.Close()
		advance(time.Second)
		f.equal("its leases after its last tunnel", f.store.Active(first.Key), 0)
	})
}

func TestDeadDestinationMovesNoSession(t *testing.T) {
	eachKind(t, func(f *rig, fetch func(route.Request) string) {
		f.working("a", "b")
		fetch(shop("s"))
		id := f.leaseOf("s")
		fetch(to("dead.test", "s"))
		f.equal("lease", f.leaseOf("s"), id)
		f.equal("faults", &f.store.Faults, "")
	})
}

func TestSessionOutlastsDeadDestination(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.working("a", "b")
		for range 7 {
			f.get(to("dead.test", "s"))
		}
		f.equal("answer", f.get(shop("s")), "200 a")
		f.equal("faults", &f.store.Faults, "")
	})
}

func TestDeadTunnelsMoveNoSession(t *testing.T) {
	for _, own := range []http.HandlerFunc{status(502), hangUp} {
		asGateway(t, func(f *rig) {
			f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
				if r.Method == http.MethodConnect {
					own(w, r)
				}
			})
			f.proxy("b", hangUp)
			for range 7 {
				f.tunnelOnce(to("dead.test", "s"))
			}
			f.equal("answer", f.get(shop("s")), "200 a")
		})
	}
}

func TestTunnelsLeaveBrokenProxy(t *testing.T) {
	for _, broken := range []http.HandlerFunc{status(407), status(502), silent} {
		asGateway(t, func(f *rig) {
			f.proxy("a", broken)
			f.working("b")
			f.equal("tunnel", f.tunnelOnce(shop("s")), "200 b")
			f.equal("request", f.get(shop("s")), "200 b")
			f.equal("grants", &f.store.Grants, "a shop.test, b shop.test")
			f.equal("faults", &f.store.Faults, "a unreachable shop.test")
		})
	}
}

func TestRequestsLeaveBrokenProxy(t *testing.T) {
	for _, broken := range []http.HandlerFunc{status(502), status(504), silent} {
		eachFront(t, func(f *rig) {
			f.proxy("a", broken)
			f.working("b", "c")
			for range 2 {
				f.get(shop("s"))
			}
			f.equal("requests through other proxies", &f.seen, "")
			f.equal("the third answer", f.get(shop("s")), "200 b")
			f.equal("the next answer", f.get(shop("s")), "200 b")
			f.equal("faults", &f.store.Faults, "a unreachable shop.test")
			f.equal("leases of the broken proxy", f.store.Active("default/a"), 0)
		})
	}
}

// Silence counts against the proxy once another one has got an answer for the same URL.
func TestRequestsLeaveUnhealthyProxy(t *testing.T) {
	for faults, broken := range map[string]http.HandlerFunc{"": status(502), "b unreachable shop.test": silent} {
		asGateway(t, func(f *rig) {
			f.proxy("b", broken)
			f.get(shop("s"))
			f.working("a")
			for range 6 {
				f.send(shop("s"), http.MethodPost, "/") // is not repeated
			}
			f.equal("requests through the other proxy", &f.seen, "")
			f.proxy("b", broken, func(c *lease.Candidate) { c.Healthy = false })
			for range 3 {
				f.send(shop("s"), http.MethodPost, "/")
			}
			f.equal("answer", f.get(shop("s")), "200 a")
			f.equal("faults", &f.store.Faults, faults)
		})
	}
}

const cookie = "Cookie: id=1"

// The request has not reached the site, so another proxy is tried at once. Its answer may set a cookie.
func TestSessionFollowsItsAnswer(t *testing.T) {
	redirect := func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/home", http.StatusFound) }
	for want, site := range map[string]http.HandlerFunc{"200 b": status(200), "302 b": redirect, "403 b": status(403), "500 b": status(500)} {
		eachFront(t, func(f *rig) {
			f.proxy("a", status(http.StatusProxyAuthRequired))
			f.site("b", site)
			f.equal("answer", f.get(shop("s")), want)
			f.working("a", "c")
			advance(2 * time.Minute)
			f.equal("the next answer", f.send(shop("s"), http.MethodGet, "/", cookie), want)
		})
	}
}

func TestAnswersOfTheSiteAreNotCompared(t *testing.T) {
	for _, code := range []int{http.StatusForbidden, http.StatusInternalServerError} {
		eachFront(t, func(f *rig) {
			f.site("a", func(w http.ResponseWriter, r *http.Request) {
				if r.URL.Path != "/" {
					w.WriteHeader(code)
				}
			})
			f.working("b")
			f.get(shop("s"))
			for range 3 {
				f.equal("answer", f.send(shop("s"), http.MethodGet, "/private"), fmt.Sprint(code, " a"))
			}
			advance(2 * time.Minute)
			f.equal("the next page", f.get(shop("s")), "200 a")
			f.equal("requests", &f.seen, "a, a, a, a, a")
		})
	}
}

func TestSessionLeavesProxyThatIsForbiddenEverything(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.site("a", status(http.StatusForbidden))
		f.working("b")
		f.equal("the first answer", f.send(shop("s"), http.MethodGet, "/", cookie), "403 a")
		var last string
		for i := range 6 {
			f.get(via("b", shop("")))
			last = f.send(shop("s"), http.MethodGet, fmt.Sprint("/", i), cookie)
		}
		f.equal("the last answer", last, "200 b")
	})
}

func TestNewSessionLeavesABannedAddress(t *testing.T) {
	for _, code := range []int{http.StatusForbidden, http.StatusTooManyRequests} {
		eachFront(t, func(f *rig) {
			f.site("a", status(code))
			f.working("b", "c")
			f.equal("the first answer", f.get(shop("s")), "200 b")
			advance(2 * time.Minute)
			f.equal("the next answer", f.send(shop("s"), http.MethodGet, "/", cookie), "200 b")
			f.equal("requests", &f.seen, "a, b, b")
		})
	}
}

// The refusal may have set a cookie for its address.
func TestNewSessionStaysWhereItsRefusalCameFrom(t *testing.T) {
	for _, names := range []string{"a b", "a b c d e f"} {
		eachFront(t, func(f *rig) {
			for name := range strings.FieldsSeq(names) {
				f.site(name, status(http.StatusForbidden))
			}
			first := f.get(shop("s"))
			f.equal("the answer with the cookie", f.send(shop("s"), http.MethodGet, "/solved", cookie), first)
		})
	}
}

// An earlier process may have logged in.
func TestSessionThatTheStoreKnowsKeepsItsAddress(t *testing.T) {
	eachFront(t, func(f *rig) {
		f.site("a", status(http.StatusForbidden))
		f.working("b")
		earlier, err := f.store.Acquire(f.Context(), lease.Request{Target: "shop.test", Session: "s"})
		testenv.Check(f, err)
		testenv.Check(f, f.store.Report(f.Context(), earlier.Leases[0].ID, lease.Report{Outcome: lease.OK}))
		testenv.Check(f, f.store.Release(f.Context(), earlier.Leases[0].ID))
		f.equal("answer", f.get(shop("s")), "403 a")
	})
}

func TestConnectionsOfASessionMoveTogether(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.proxy("a", silent)
		f.working("b", "c", "d")
		var all sync.WaitGroup
		for range 6 {
			all.Go(func() {
				tunnel := f.tunnel(shop("s"))
				defer tunnel.Close()
				f.equal("page", tunnel.get("Connection: close\r\n"), "200 b")
			})
		}
		all.Wait()
		advance(20 * time.Minute)
		f.equal("after a pause", f.get(shop("s")), "200 b")
	})
}

func TestMovedSessionKeepsItsTarget(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.proxy("a", func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodConnect {
				w.WriteHeader(http.StatusForbidden)
			}
		})
		f.working("b")
		f.get(shop("s"))
		f.tunnelOnce(to("images.test", "s"))
		f.report("s", lease.Banned)
		f.equal("faults", &f.store.Faults, "a unreachable images.test, b banned shop.test")
	})
}

func TestSessionKeepsNewAddressOfRotatingProxy(t *testing.T) {
	eachFront(t, func(f *rig) {
		var logins recording.Events
		f.site("a", func(w http.ResponseWriter, r *http.Request) {
			login := r.Header.Get("Proxy-Authorization")
			logins.Add(login)
			if strings.HasPrefix(logins.String()+",", login+",") {
				w.WriteHeader(http.StatusForbidden)
			}
		}, rotating)
		f.equal("answer", f.get(shop("s")), "200 a")
		advance(2 * time.Minute)
		f.get(shop("s"))
		if all := strings.Split(logins.String(), ", "); len(all) != 3 || all[1] != all[2] {
			f.Errorf("logins %q, want the banned one and then another one twice", all)
		}
	})
}

func TestReportedRateLimitMovesSession(t *testing.T) {
	for _, pause := range []time.Duration{0, 10 * time.Second} {
		asGateway(t, func(f *rig) {
			f.working("a", "b")
			f.used(shop("s"))
			f.report("s", lease.RateLimited)
			f.equal("learned paces", len(f.store.Paces()), 1)
			advance(pause)
			f.equal("wait", took(func() { f.equal("answer", f.tunnelOnce(shop("s")), "200 b") }), "0s")
			advance(2 * time.Minute)
			f.equal("after a pause", f.tunnelOnce(shop("s")), "200 b")
		})
	}
}

func TestPaceRisesForClientThatReports(t *testing.T) {
	for name, pages := range map[string]func(*rig, route.Request) func() string{
		"one tunnel":   func(f *rig, r route.Request) func() string { t := f.tunnel(r); return func() string { return t.get() } },
		"many tunnels": func(f *rig, r route.Request) func() string { return func() string { return f.tunnelOnce(r) } },
	} {
		for client, rises := range map[string]bool{"": true, "quiet": false} {
			t.Run(name+"/"+client, func(t *testing.T) {
				asGateway(t, func(f *rig) {
					f.working("a")
					f.used(shop("s"))
					f.report("s", lease.RateLimited)
					first, r := f.store.Paces()[0].Interval, shop("t")
					r.Client = client
					page := pages(f, r)
					for range 12 {
						f.equal("page", page(), "200 a")
					}
					paces := f.store.Paces()
					f.equal("the pace has risen", len(paces) == 0 || paces[0].Interval < first, rises)
					if rises {
						f.equal("cooldowns", len(f.store.ListCooldowns(lease.CooldownFilter{})), 0)
					}
				})
			})
		}
	}
}

func TestEachSelectorOfASessionKeepsItsProxyOverAPause(t *testing.T) {
	in := func(country, session string) route.Request {
		r := shop(session)
		r.Selector = map[string]string{"country": country}
		return r
	}
	eachFront(t, func(f *rig) {
		for _, name := range []string{"de0", "de1", "us0", "us1", "us2"} {
			f.site(name, status(http.StatusOK), func(c *lease.Candidate) { c.Attributes["country"] = name[:2] })
		}
		for range 3 {
			f.equal("answers", []string{f.get(in("us", "s")), f.get(in("de", "s")), f.get(in("us", "t"))}, "[200 us0 200 de0 200 us1]")
			advance(2 * time.Minute)
		}
	})
}

func TestIdleSessionsMakeRoomForNewNames(t *testing.T) {
	const limit = 65_536
	asGateway(t, func(f *rig) {
		f.working("a", "b", "c")
		f.equal("idle session", f.get(shop("idle")), "200 a")
		tunnel := f.used(shop("busy"))
		var open []*route.Route
		for i := range limit - 1 {
			open = append(open, f.begin(shop(fmt.Sprint(i))))
		}
		f.equal("leases", f.openLeases(), 1)
		_, err := f.Begin(shop("one too many"))
		f.equal("refused while all have connections", err != nil, true)

		for _, way := range open {
			way.Close()
		}
		f.equal("a new name", f.get(shop("new")), "200 c")
		f.equal("the displaced session", f.get(shop("idle")), "200 a")
		f.equal("the busy session", tunnel.get(), "200 b")
	})
}

func TestReportedFailureGivesNewConnectionsAnotherLease(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.working("a", "b")
		tunnel := f.used(shop("s"))
		f.report("s", lease.Failed)
		f.equal("new tunnel", f.tunnelOnce(shop("s")), "200 b")
		f.equal("old tunnel", tunnel.get(), "200 a")
	})
}

func TestAnotherProcessGetsTheProxyOfASession(t *testing.T) {
	asGateway(t, func(f *rig) {
		f.working("a", "b")
		f.used(shop("s"))
		g, err := f.store.Acquire(f.Context(), lease.Request{Session: "s", Target: "shop.test", Spread: true})
		testenv.Check(f, err)
		f.equal("proxy", g.Leases[0].Proxy.Name, "a")
		f.equal("leases", f.openLeases(), 2)
		testenv.Check(f, f.store.Release(f.Context(), g.Leases[0].ID))
	})
}

func TestSessionsLeaveAllProxiesWhoseBlockPagesAreReported(t *testing.T) {
	run(t, false, func(f *rig) {
		const blocked = "abc"
		for name := range strings.SplitSeq("abcdefgh", "") {
			f.working(name)
		}
		reports := 0
		for page := range 20 {
			for session := range 8 {
				way := f.begin(shop(fmt.Sprint(session)))
				resp, err := way.RoundTrip(httptest.NewRequestWithContext(f.Context(), http.MethodGet, fmt.Sprintf("http://shop.test/%d-%d", session, page), nil))
				testenv.Check(f, err)
				resp.Body.Close()
				if strings.Contains(blocked, way.Lease().Proxy.Name) {
					reports++
					route.ReportBlocked(resp)
				}
				advance(60 * time.Millisecond)
			}
		}
		f.equal(fmt.Sprint(reports, " block pages are at most one for each pair of blocked session and proxy"), reports <= 3*len(blocked), true)
	})
}

// A URL may show a block page to every address. The other URLs of the session must still be sent.
func TestReportsThroughAllProxiesLeaveTheSessionOne(t *testing.T) {
	for _, names := range []string{"a", "ab"} {
		run(t, false, func(f *rig) {
			for name := range strings.SplitSeq(names, "") {
				f.working(name)
			}
			f.store.Set(lease.Candidate{Key: "default/dead", Endpoint: lease.Endpoint{Namespace: "default", Name: "dead"}, MaxLeases: 1})
			began := time.Now()
			for range 4 {
				way := f.begin(shop("s"))
				resp, err := way.RoundTrip(httptest.NewRequestWithContext(f.Context(), http.MethodGet, "http://shop.test/captcha", nil))
				testenv.Check(f, err)
				resp.Body.Close()
				route.ReportBlocked(resp)
				advance(time.Second)
			}
			f.equal("no request waits for the unhealthy proxy", time.Since(began) < 5*time.Second, true)
		})
	}
}
