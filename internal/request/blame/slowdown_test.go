package blame

import (
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/decision"
	"github.com/proxyfleet/fleet/internal/request/classify"
)

// In a history, '.' is a page and 'x' a refusal. '!' confirms the refusals so far as a cluster and 'o' as an outage, and either makes the pace
// slower. '~' finds that they are chance.
func TestLimitStates(t *testing.T) {
	const pages = "........................................"
	const noisy = "x" + pages
	for name, test := range map[string]struct {
		history  string
		rule     time.Duration
		state    limitState
		hasLimit bool
	}{
		"no cluster":                     {pages + "x.x" + pages, 0, noLimit, false},
		"a cluster":                      {noisy + "xxxxxx!x.", 0, limitSuspected, false},
		"a cluster after only pages":     {pages + "xxxxxx!x.", 0, limitProven, true},
		"rare errors after only pages":   {pages + "x....x....x....x....xx!x.", 0, limitSuspected, false},
		"few errors after only pages":    {pages + "xxxxx!x.", 0, limitSuspected, false},
		"two clusters after only pages":  {pages + "xxx!.xxx!x.", 0, limitProven, true},
		"a cluster at the start":         {"....xxxxxx!x.", 0, limitSuspected, false},
		"a cluster long after a refusal": {pages + noisy + "xxxxxx!x.", 0, limitSuspected, false},
		"a cluster after chance":         {pages + "xxxxxx!~" + pages + "xxxxxx!x.", 0, limitSuspected, false},
		"the refusals end":               {noisy + "xxxxxx!" + pages, 0, limitProven, false},
		"a refusal at the new pace":      {noisy + "xxxxxx!" + pages + "x", 0, limitProven, true},
		"a further cluster":              {noisy + "xxxxxx!" + pages + "xx!", 0, limitProven, true},
		"the refusals go on":             {noisy + "xxxxxx!x.xx.x.xx.x.xx.x.xx.x.xx.xx." + pages + pages, 0, limitSuspected, false},
		"an outage":                      {noisy + "xxxxxxo.x", time.Second, noLimit, true},
		"only the pace of a rule":        {noisy + "xxxxxxo.", time.Second, noLimit, false},
		"chance":                         {noisy + "xxxxxx!" + pages + "xxo~x", 0, noLimit, false},
	} {
		if d := slowdownAfter(test.history, test.rule); d.state != test.state || d.hasLimit() != test.hasLimit {
			t.Errorf("%s: got state %d and hasLimit %v, want %d and %v", name, d.state, d.hasLimit(), test.state, test.hasLimit)
		}
	}
}

func slowdownAfter(history string, interval time.Duration) *slowdown {
	d, site, log := new(slowdown), new(tally), decision.Recorder{Log: new(decision.Log)}
	for _, event := range history {
		switch event {
		case '.':
			site.attempts++
			site.served = site.attempts
			d.review(site, log)
		case 'x':
			site.attempts++
			site.add(&refusal{address: new(address), Refusal: Refusal{Kind: classify.Limited}, number: Number{ofSite: site.attempts}, state: provisional}, ofSite, maxRefusals)
			d.noteRefusal(site.attempts, interval)
		case '!':
			d.begin(site.series(ofSite), site, log, "")
			interval += time.Second
		case 'o':
			d.hadOutage = true
			interval += time.Second
		case '~':
			d.forget()
		}
	}
	return d
}
