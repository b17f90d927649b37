package blame

import "time"

// By default, fail2ban bans an address for so many refusals within so long.
const banStrikes, banMemory = 5, 10 * time.Minute

// nearsBan reports whether a refusal at a learned pace brings its address close to a ban. The site counts it even if it is chance, so
// the pace must count it too.
func (s *site) nearsBan(r *refusal) bool {
	if s.confirmed == 0 || s.interval == 0 || r.Stranger || !s.limitsWith(r.Evidence) {
		return false
	}
	strikes := 0
	ofURL := s.badURLs || r.repeated
	for _, earlier := range r.address.refusals {
		if earlier.Evidence == r.Evidence && r.at.Sub(earlier.at) < banMemory {
			strikes++
			ofURL = ofURL && !earlier.cleared
		}
	}
	return !ofURL && strikes > 1 && strikes < banStrikes
}

// limitsWith reports whether at least half of the reported refusals have an answer, so that it is that of the limit.
func (s *site) limitsWith(answer Evidence) bool {
	reported := sampleOf(s.refusals, ofSite, func(r *refusal) bool { return r.reported })
	same := sampleOf(s.refusals, ofSite, func(r *refusal) bool { return r.reported && r.Evidence == answer })
	return 2*same.Refusals >= reported.Refusals
}
