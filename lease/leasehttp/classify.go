package leasehttp

import (
	"errors"
	"net/http"
	"slices"

	"github.com/proxyfleet/fleet/internal/request/blockpage"
	"github.com/proxyfleet/fleet/internal/request/classify"
	"github.com/proxyfleet/fleet/lease"
)

// Classifier judges an attempt. It gets either a response with up to [Config.Buffer] bytes of its body, as the target sent
// them, or an [*Error]. It must not use the response's Body, and must be safe for concurrent use.
//
// Its outcome is reported as it is, with two exceptions. A ban after a redirect is filed under the site that has caused it. A proxy
// that refuses the destination is compared with other proxies first, unless the classifier calls that a ban or a rate limit.
type Classifier func(resp *http.Response, body []byte, err error) Verdict

// Verdict is the result of a [Classifier].
type Verdict struct {
	// Outcome is what is reported to the store. Nothing is reported if it is empty.
	Outcome lease.Outcome
	// Retry means that another proxy may do better.
	Retry bool
}

// Signs identify a site's block pages, in addition to the statuses 403 and 451.
type Signs struct {
	// Statuses are those that mean a ban.
	Statuses []int
	// Texts mean a ban if one occurs in the body, such as the name of a CAPTCHA form.
	Texts []string
}

// Classify is a [Classifier].
//
//   - a failure of the proxy is [lease.Failed], a failure of the target is not reported, and both are worth another proxy;
//     a failure of the client is neither;
//   - status 429 is [lease.RateLimited]; 403, 451, the signs, and the challenge headers of Cloudflare, AWS WAF and Vercel are
//     [lease.Banned]; 503 with Retry-After and 403 with a spent quota are [lease.RateLimited]; and all are worth another proxy;
//   - 502, 504 and any other 503 are not reported, because they may come from the proxy, and are worth another one; nor are others from
//     500 on, which are not;
//   - everything else is [lease.OK].
func (s Signs) Classify(resp *http.Response, body []byte, err error) Verdict {
	if failure, ok := errors.AsType[*Error](err); ok {
		return Verdict(classify.VerdictOnFailure(string(failure.By)))
	}
	if err != nil {
		return Verdict{}
	}
	if resp.StatusCode == http.StatusTooManyRequests {
		return Verdict{lease.RateLimited, true}
	}
	if slices.Contains(s.Statuses, resp.StatusCode) || blockpage.Contains(resp.Header, body, s.Texts...) {
		return Verdict{lease.Banned, true}
	}
	return Verdict(classify.DefaultVerdict(resp))
}
