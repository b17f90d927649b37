package pool

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"github.com/proxyfleet/fleet/proxy"
)

// trialHash covers the fields of a template that one member must prove before the others get them.
func trialHash(template *proxy.Spec) string {
	text, _ := json.Marshal([]any{shapeOf(template), template.HealthCheck}) // strings and numbers always marshal
	return fmt.Sprintf("%.8x", sha256.Sum256(text))
}

func (p *plan) onTrial() bool { return p.status.Proven != trialHash(&p.spec.Template) }

// prove ends the trial of the template if a member is Ready with it.
func (p *plan) prove() {
	if slices.ContainsFunc(p.members, func(m member) bool { return m.ready() && !m.leaving() && p.fits(&m, true) }) {
		p.status.Proven = trialHash(&p.spec.Template)
	}
}

// withholdsCheck reports whether the template's health check goes to a new member only. An edited member would prove nothing,
// because it keeps its verdict for several probes. A pool without a Ready member has nothing to lose.
func (p *plan) withholdsCheck() bool {
	return p.onTrial() && slices.ContainsFunc(p.members, func(m member) bool { return m.Status.Phase == proxy.Ready && !m.leaving() })
}

// fits reports whether a member has the shape of the template, one of the zones and, if asked for, the health check.
func (p *plan) fits(m *member, withCheck bool) bool {
	template := &p.spec.Template
	return shapeOf(template).equal(shapeOf(&m.Spec)) && slices.Contains(p.spec.zones(), m.zone()) &&
		(!withCheck || reflect.DeepEqual(&template.HealthCheck, &m.Spec.HealthCheck))
}
