package route

import (
	"cmp"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/request/blame"
	"github.com/proxyfleet/fleet/lease"
)

func TestNext(t *testing.T) {
	const (
		forbidden, challenged, limited = blame.Forbidden, blame.Challenged, blame.Limited
		unanswered, siteError          = blame.Unanswered, blame.SiteError
	)
	var (
		finish    = step{}
		again     = step{again: true}
		elsewhere = step{again: true, exclude: excludeProxy}
		briefly   = step{again: true, exclude: excludeBriefly}
		otherExit = step{again: true, exclude: excludeExit}
		resort    = step{again: true, exclude: excludeProxy, fallback: askingOnly}
	)
	// A request has four attempts and a minute to wait, and has made one, unless a row says otherwise.
	for name, test := range map[string]struct {
		facts
		want step
	}{
		"403":                         {facts{evidence: forbidden}, elsewhere},
		"403 at the last attempt":     {facts{evidence: forbidden, attempts: 4}, finish},
		"dead proxy":                  {facts{evidence: blame.Unusable, fault: lease.Failed}, elsewhere},
		"dead proxy, broken URL":      {facts{evidence: blame.Unusable, fault: lease.Failed, broken: true}, elsewhere},
		"reported ban":                {facts{evidence: forbidden, fault: lease.Banned}, again},
		"broken URL":                  {facts{evidence: forbidden, broken: true}, finish},
		"spent budget":                {facts{evidence: forbidden, budget: blame.Spent}, elsewhere},
		"spent budget, second time":   {facts{evidence: forbidden, budget: blame.Spent, attempts: 2}, finish},
		"spent budget, late":          {facts{evidence: unanswered, budget: blame.Spent, late: true}, finish},
		"held, whatever the budget":   {facts{evidence: limited, budget: blame.Spent, attempts: 3, held: true}, again},
		"held and late":               {facts{evidence: unanswered, held: true, late: true}, elsewhere},
		"429":                         {facts{evidence: limited, served: true}, briefly},
		"429, third time":             {facts{evidence: limited, served: true, attempts: 3}, step{again: true, exclude: excludeBriefly, pause: 2 * time.Second}},
		"429, little wait":            {facts{evidence: limited, served: true, attempts: 3, wait: 1}, step{again: true, exclude: excludeBriefly, pause: 1}},
		"429, short budget":           {facts{evidence: limited, served: true, attempts: 3, budget: blame.Short}, step{again: true, exclude: excludeBriefly, brief: true}},
		"429, short budget, at first": {facts{evidence: limited, served: true, budget: blame.Short}, briefly},
		"429 before the first page":   {facts{evidence: limited, attempts: 3}, briefly},
		"Retry-After before the same": {facts{evidence: limited, retryAfter: time.Second}, finish},
		"503, second time":            {facts{evidence: siteError, busy: true, served: true, attempts: 2}, step{again: true, exclude: excludeProxy, pause: time.Second}},

		"session, 403":                   {facts{session: true, evidence: forbidden}, finish},
		"session, classifier":            {facts{session: true, evidence: siteError, classified: true}, again},
		"session, reported ban":          {facts{session: true, evidence: forbidden, fault: lease.Banned}, again},
		"session, 429":                   {facts{session: true, evidence: limited}, step{again: true, pause: time.Second}},
		"session, Retry-After":           {facts{session: true, evidence: limited, retryAfter: time.Minute}, step{again: true, pause: time.Minute}},
		"session, long Retry-After":      {facts{session: true, evidence: limited, retryAfter: time.Hour}, finish},
		"session, 429, short budget":     {facts{session: true, evidence: limited, budget: blame.Short}, finish},
		"session, challenge":             {facts{session: true, evidence: challenged}, elsewhere},
		"session, challenge with cookie": {facts{session: true, evidence: challenged, credentials: true}, finish},
		"session, not sent":              {facts{session: true, evidence: unanswered}, elsewhere},
		"session, unanswered":            {facts{session: true, evidence: unanswered, unclear: true}, finish},
		"session, unanswered again":      {facts{session: true, evidence: unanswered, unclear: true, doubted: true}, elsewhere},

		"vendor, ban":                {facts{rotating: true, evidence: forbidden, fault: lease.Banned}, again},
		"vendor, broken URL":         {facts{rotating: true, evidence: forbidden, fault: lease.Banned, broken: true}, finish},
		"vendor, Retry-After":        {facts{rotating: true, evidence: limited, retryAfter: time.Second}, again},
		"vendor refuses":             {facts{rotating: true, evidence: unanswered, vendorRefuses: true}, elsewhere},
		"vendor, dead exit":          {facts{rotating: true, evidence: unanswered, exitSuspect: true}, again},
		"vendor, exit of a session":  {facts{rotating: true, evidence: unanswered, exitSuspect: true, session: true}, otherExit},
		"vendor, exit worth keeping": {facts{rotating: true, evidence: unanswered, exitSuspect: true, session: true, keepsExit: true}, again},

		"fallback, attempts left":  {facts{mayResort: true, evidence: forbidden}, elsewhere},
		"fallback, none left":      {facts{mayResort: true, evidence: forbidden, attempts: 4}, resort},
		"fallback, late":           {facts{mayResort: true, evidence: unanswered, attempts: 4, late: true}, finish},
		"fallback has served":      {facts{mayResort: true, evidence: forbidden, resorting: true}, step{again: true, exclude: excludeProxy, fallback: askingFirst}},
		"fallback is refused":      {facts{mayResort: true, evidence: forbidden, attempts: 5, fallback: true}, step{again: true, fallback: askingOnly}},
		"fallback, session":        {facts{mayResort: true, evidence: forbidden, session: true}, finish},
		"fallback, moving session": {facts{mayResort: true, evidence: forbidden, session: true, attempts: 2}, elsewhere},
		"fallback, session again":  {facts{mayResort: true, evidence: forbidden, session: true, resorting: true}, resort},
	} {
		f := test.facts
		f.attempts, f.wait = cmp.Or(f.attempts, 1), cmp.Or(f.wait, time.Minute)
		f.left = 4 - f.attempts
		if got := next(f); got != test.want {
			t.Errorf("%s: got %+v, want %+v", name, got, test.want)
		}
	}
}
