package pace

import (
	"cmp"
	"time"
)

const (
	// An address follows one lesson, and lessonsPerRefusal more after each refusal of its own.
	lessonsPerRefusal = 2
	// Once it has evidence of its own, it follows no lesson that slows it by more than maxFollowed.
	maxFollowed = 1.5
	// A target may refuse an address that it has never served at any pace. Only many of them, and a share of all requests, teach.
	manyStrangers, strangerShare = 8, 4
)

// lesson is the latest slowdown that other addresses may follow.
type lesson struct {
	learner learner
	number  int
	burst   int
	at      time.Duration // the interval that was refused
	time    time.Time
	proxy   string
}

// isNews reports whether the slowdown of an address should be a lesson. Refusals that were under way together make one.
func (s *site) isNews(a *address, l learner, now time.Time) bool {
	if !a.served {
		return s.lesson.number == 0 && s.strangers >= manyStrangers && (strangerShare-1)*s.strangers >= s.noise.pages
	}
	return l.start > scale(s.lesson.learner.start, minSlowdown) || now.Sub(s.lesson.time) > 3*l.start
}

// teach makes the slowdown of an address the lesson.
func (s *site) teach(a *address, l learner, now time.Time) {
	s.lesson = lesson{learner: l, number: s.lesson.number + 1, burst: cmp.Or(a.burst, a.cycle.pages), at: a.actual(), time: now, proxy: a.proxy}
	a.lesson = s.lesson.number
	if fresh := s.fresh.interval(); fresh == 0 || scale(fresh, alike) > s.lesson.at && fresh < l.start {
		s.fresh = l
	}
}

// follow gives an address the learner of the latest lesson, if that concerns it. An address that the target has never refused, although it
// refuses slower ones, speeds up again.
func (s *site) follow(a *address) {
	l := &s.lesson
	if a.lesson == l.number || a.block != nil {
		return
	}
	switch a.lesson = l.number; {
	case a.credit > 0 && l.concerns(a):
		a.learner, a.credit, a.burst = l.learner, a.credit-1, cmp.Or(a.burst, l.burst)
	case !a.recovered && a.learner.horizon > minHorizon && l.at > scale(a.learner.interval(), alike):
		a.learner = a.learner.hurried()
	}
	s.count(a)
}

// concerns reports whether an address is likely to share the limit of a lesson.
func (l *lesson) concerns(a *address) bool {
	actual, interval := a.actual(), a.learner.interval()
	switch {
	case interval >= l.learner.start:
		return false
	case interval == 0:
		return actual == 0 || 2*actual >= l.at
	case a.recovered && l.learner.start > scale(interval, maxFollowed):
		return false
	}
	return scale(actual, alike) >= l.at
}
