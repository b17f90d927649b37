package reconcile

import (
	"hash/fnv"
	"strconv"
	"time"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/proxy"
)

// attemptDue reports whether Create may be called. New inputs, the retry annotation and a restart end the backoff early.
func attemptDue(f *facts, s proxy.Status) bool {
	last := s.Instance
	restarted := provisioned(s).Reason == ReasonPermanentError && last.Planned.Std().Before(f.started)
	return !f.desired.sameInputs(last) || retryRequested(f) || restarted || !f.now.Before(last.Retry.Std())
}

// retryRequested reports whether the retry annotation has changed since the last attempt.
func retryRequested(f *facts) bool {
	value := f.record.Annotations[proxy.RetryAnnotation]
	return value != "" && value != f.record.Status.Instance.Asked
}

// backingOff reports whether the provider refused the last attempt, and is not asked until the next is due or the last is settled.
func backingOff(f *facts) bool {
	s := f.record.Status
	reason := provisioned(s).Reason
	refused := s.Instance.Incarnation == "" && (reason == ReasonPermanentError || reason == ReasonQuotaExceeded)
	return refused && f.sameID() && !attemptDue(f, s) && !f.settled()
}

// waitForAttempt waits until the next attempt is due or the last one is settled: it may have created an instance despite its error.
func waitForAttempt(f *facts, s *status) step {
	d := s.Instance.Retry.Std().Sub(f.now)
	if s.Instance.ID != "" && !f.settled() {
		d = min(d, f.settlesAt().Sub(f.now))
	}
	return wait(max(d, f.intervals.Requeue))
}

// nextAttempt returns the time of the attempt after last, which failed with err. It counts from the intent, so an error that Get
// repeats delays it only once. With a nil error it is the time that applies if the instance does not last.
func nextAttempt(f *facts, last proxy.Instance, err error) proxy.Time {
	delay := f.intervals.LastRetry
	if doublings := min(max(last.Attempt-1, 0), 62); f.intervals.FirstRetry <= delay>>doublings {
		delay = f.intervals.FirstRetry << doublings
	}
	switch provider.ClassOf(err) {
	case provider.ErrQuotaExceeded:
		delay = max(delay, f.intervals.QuotaRetry)
	case provider.ErrPermanent:
		delay = permanentDelay(f, last)
	}
	return proxy.At(last.Planned.Std().Add(max(delay, retryAfter(err))))
}

// permanentDelay returns PermanentRetry ± 10 %, so that proxies that failed together do not retry together. The jitter is a hash
// of proxy and attempt, which keeps decide pure.
func permanentDelay(f *facts, last proxy.Instance) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(f.record.UID + strconv.FormatInt(last.Planned.Std().Unix(), 10)))
	share := float64(h.Sum32())/(1<<32)*0.2 - 0.1
	return f.intervals.PermanentRetry + time.Duration(share*float64(f.intervals.PermanentRetry))
}
