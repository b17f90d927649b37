package manifest

// secretFilesPerPoll bounds the average cost of following a directory of secrets: one with n times as many files is read
// at every nth poll.
const secretFilesPerPoll = 1000

// poller reads sources repeatedly. It compares contents instead of waiting for events, which network file systems do not
// send, and which editors and mounted Secrets cause for other files.
type poller struct {
	sources Sources
	last    contents
	skip    int // polls until the directory of secrets is read again
}

// poll reads the sources, and reports whether they are as at the previous poll. If not, a file may be half written.
func (p *poller) poll() (c contents, stable bool) {
	c = p.last
	c.readFiles(p.sources)
	if p.skip > 0 && c.version == p.last.version {
		p.skip--
		return c, true
	}
	c.readSecrets(p.sources)
	stable = c.version == p.last.version
	p.last, p.skip = c, 0
	if stable {
		p.skip = (len(c.secrets) - 1) / secretFilesPerPoll
	}
	return c, stable
}

// reset makes the next poll read everything, and compare it with v.
func (p *poller) reset(v version) { p.last, p.skip = contents{version: v}, 0 }
