package yield

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// when gives an answer to the requests that meet a condition.
func when(condition func(*request) bool, a *answer) behaviour {
	return func(r *request) *answer {
		if condition(r) {
			return a
		}
		return nil
	}
}

func atRandom(share float64, statuses ...int) behaviour {
	return func(r *request) *answer {
		if r.luck("noise") < share {
			r.cause = ofChance
			return refuse(statuses[int(r.luck("status")*float64(len(statuses)))])
		}
		return nil
	}
}

func during(s span, a *answer) behaviour {
	return ofOutage.when(func(r *request) bool { return s.has(r.at) }, a)
}

func changing(before behaviour, second int, after behaviour) behaviour {
	return func(r *request) *answer {
		if r.at < seconds(second) {
			return before(r)
		}
		return after(r)
	}
}

// burning bans each address for good, at a time of its own within some seconds.
func burning(within int, a *answer) behaviour {
	return ofBan.when(func(r *request) bool { return r.at > scale(seconds(within), chance("ban", r.seed, r.from)) }, a)
}

// somePages selects a share of the pages. They may come in runs, as the links of one page do.
func somePages(share float64, run int) func(seed, n int) bool {
	if run == 1 {
		return func(seed, n int) bool { return chance("some", seed, n) < share }
	}
	period := int(math.Round(float64(run) / share))
	return func(_, n int) bool { return n%period >= period-run }
}

func onPages(selected func(seed, n int) bool, a *answer) behaviour {
	return ofURL.when(func(r *request) bool { return !isHome(r) && selected(r.seed, r.n) }, a)
}

func elsewhere(share float64, n int) bool { return chance("url", n) < share }

// mixedURLs puts a share of the pages on another host or path.
func mixedURLs(share float64, host, prefix string) func(int) (string, string) {
	return func(n int) (string, string) {
		if elsewhere(share, n) {
			return host, prefix + strconv.Itoa(n)
		}
		return shopPage(n)
	}
}

// inFolders spreads the usual pages over folders, with some pages in a row from each.
func inFolders(url func(int) (string, string), run int) func(int) (string, string) {
	folders := []string{"/api/", "/guide/", "/faq/", "/library/", "/howto/"}
	return func(n int) (string, string) {
		host, path := url(n)
		if number, usual := strings.CutPrefix(path, "/page/"); usual {
			path = folders[n/run%len(folders)] + number
		}
		return host, path
	}
}

// withImages puts a share of the URLs on a host of images.
func withImages(url func(int) (string, string), share float64, host string) func(int) (string, string) {
	return func(n int) (string, string) {
		if chance("image", n) < share {
			return host, "/images/" + strconv.Itoa(n)
		}
		return url(n)
	}
}

// images serves them quickly, whatever happens to the site.
func images(r *request) *answer {
	if strings.HasPrefix(r.path, "/images/") {
		return page(20 * time.Millisecond)
	}
	return nil
}

func isHome(r *request) bool   { return r.path == "/" }
func isSearch(r *request) bool { return strings.HasPrefix(r.path, "/search/") }
func isShop(r *request) bool   { return r.host == shop }

// logNormal gives each request a time of its own, with the usual one as median.
func logNormal(r *request) *answer {
	return page(min(scale(pageTime, math.Exp(1.3*math.Sqrt2*math.Erfinv(2*r.luck("time")-1))), 25*time.Second))
}

// heavyTail mixes pages, images, searches and a few downloads.
func heavyTail(r *request) *answer {
	switch fate := r.fate("kind"); {
	case fate < 0.003:
		return &answer{status: http.StatusOK, think: 4 * time.Second, size: 2_000_000}
	case fate < 0.08:
		return page(5 * time.Second)
	case fate < 0.4:
		return &answer{status: http.StatusOK, think: 20 * time.Millisecond, size: 30_000}
	}
	return page(100 * time.Millisecond)
}

// overloaded has four processes, which are slow for a while. They finish a request even if its client has left.
func overloaded(slow span) behaviour {
	return func(r *request) *answer {
		free, work := stateOf[[4]time.Duration](r.site, "processes"), 200*time.Millisecond
		if slow.has(r.at) {
			work *= 10
		}
		slices.Sort(free[:])
		free[0] = max(free[0], r.at) + work
		return page(free[0] - r.at)
	}
}

func isBlockPage(path string) bool { return path == "/geo" || path == "/captcha" }

// blockPages serves the targets of the redirects that refuse.
func blockPages(r *request) *answer {
	if isBlockPage(r.path) {
		return blockPage()
	}
	return nil
}

func blockPage() *answer { return refuse(http.StatusOK).saying(blockText).after(10 * time.Millisecond) }

func redirect(to string) *answer { return refuse(http.StatusFound, "Location", to) }

// signedLinks redirects a share of the pages to a link that holds for one address, as downloads and bot checks do.
func signedLinks(share float64) behaviour {
	return func(r *request) *answer {
		switch _, address, signed := strings.Cut(r.path, "?for="); {
		case signed && address != byAddress(r):
			r.cause = ofLogin
			return refuse(http.StatusForbidden)
		case !signed && r.fate("signed") < share:
			return redirect(r.path + "?for=" + byAddress(r))
		}
		return nil
	}
}

// cart redirects each page, with a cookie that holds for one address.
func cart(r *request) *answer {
	if !strings.HasSuffix(r.path, "?step=2") {
		return refuse(http.StatusFound, "Location", r.path+"?step=2", "Set-Cookie", fmt.Sprintf("cart=%d@%d", r.n, r.from))
	}
	if !strings.HasSuffix(r.header.Get("Cookie"), "@"+byAddress(r)) {
		r.cause = ofLogin
		return refuse(http.StatusForbidden)
	}
	return nil
}

// accounts revokes a cookie that comes from another address, which counts as a ban. The third time locks the account.
func accounts(r *request) *answer {
	type account struct {
		cookie        string
		home, revoked int
	}
	if isHome(r) {
		return nil
	}
	name, login := strings.CutPrefix(r.path, "/login/")
	if !login {
		name, _, _ = strings.Cut(strings.TrimPrefix(r.header.Get("Cookie"), "id="), "-")
	}
	switch a := stateOf[account](r.site, "account "+name); {
	case login && a.revoked >= 3:
		r.cause = ofClient
		return refuse(http.StatusForbidden)
	case login:
		a.cookie, a.home = fmt.Sprintf("id=%s-%d", name, r.nth), r.from
		return refuse(http.StatusOK, "Set-Cookie", a.cookie).saying("welcome").after(pageTime)
	case a.cookie != r.header.Get("Cookie"):
	case a.home == r.from:
		return nil
	default:
		a.cookie = ""
		a.revoked++
		r.bans++
	}
	r.cause = ofLogin
	return refuse(http.StatusUnauthorized)
}

func oneKey(h http.Header, _, _ int)      { h.Set("X-Api-Key", "k") }
func ownKey(h http.Header, worker, _ int) { h.Set("X-Api-Key", fmt.Sprint("k", worker)) }
func oneCookie(h http.Header, _, _ int)   { h.Set("Cookie", "sid=1") }
