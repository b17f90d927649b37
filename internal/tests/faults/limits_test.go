package faults

import "time"

// maxTrials is how often a faulty proxy that has left may fail during the second half of a crawl. With round-robin it does so 12 times.
const maxTrials = 5

// promise is what holds in a cell.
type promise struct {
	within        time.Duration // each request ends
	mayLose       int           // pages more than round-robin
	named, leaves bool          // the faulty proxy
}

// promise returns the full promise, less what the cell cannot keep. The package comment explains each exception.
func (c cell) promise() promise {
	lasting := c.extent != nowAndThen
	p := promise{within: attempts*timeout + 5*time.Second, named: lasting, leaves: lasting}
	afterHandshake := c.step == atHeader || c.step == atBody

	// The proxy brings pages all the same.
	if c.step == whileIdle || c.manner == slow {
		p.named, p.leaves = false, false
	}
	// A session leaves after fewer failures than a finding needs.
	if c.kind == session {
		p.named = false
	}
	// The gateway cannot see into a tunnel, and does not end one that is silent.
	if c.kind == tunnel && (afterHandshake || c.fault == fault{atHandshake, silent}) {
		p.named, p.leaves = false, false
	}
	// A session retries a silent request once, and both attempts may hang.
	if c.fault == (fault{atHeader, silent}) && !lasting && c.kind == session {
		p.mayLose = 2
		p.within = 11 * time.Minute
	}
	// Silence on a connection that was opened for a GET looks like a slow report, and gets no copy.
	if c.hangsOnNewConnection() {
		p.mayLose = c.lossToSilence()
		p.within = 11 * time.Minute
		p.named = false
	}
	// Silence behind a proxy that passes its check looks like a slow report or a long poll.
	if c.front == viaGateway && c.kind != tunnel && c.manner == silent && c.looksSlow() {
		p.within = 11 * time.Minute
		p.named, p.leaves = false, false
	}
	return p
}

// hangsOnNewConnection reports whether a GET may have no answer on a new connection through a proxy that passes its check, and no hedged
// request to end that. There is none while the usual time of the site is unknown.
func (c cell) hangsOnNewConnection() bool {
	switch {
	case c.front != viaGateway, c.manner != silent, c.kind == post, c.kind == tunnel:
		return false
	case c.step == atConnect: // a proxy gets an http URL without a CONNECT
		return c.kind == relayed && c.extent == nowAndThen
	}
	return c.step == atHeader && (c.extent != later || !c.isHedged())
}

// lossToSilence returns how many pages a cell of hangsOnNewConnection may lose.
func (c cell) lossToSilence() int {
	switch {
	case c.extent != nowAndThen:
		return 1
	case c.isHedged():
		return 2
	}
	return pages / oneIn
}

// isHedged reports whether a late request gets a hedged request.
func (c cell) isHedged() bool { return c.kind == plain || c.kind == relayed || c.kind == image }

// looksSlow reports whether no copy through another connection or proxy can end a silence.
func (c cell) looksSlow() bool {
	switch c.step {
	case atHeader:
		return c.kind == post || c.kind == session
	case whileIdle:
		return c.kind == post
	}
	return c.step == atBody
}
