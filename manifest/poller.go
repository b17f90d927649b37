package manifest

import (
	"io/fs"
	"os"
	"slices"
)

// These bound the average cost of following the sources. With n times as much, they are read at every nth poll, and when
// the size or the time of a file of documents or a list has changed.
const (
	secretFilesPerPoll = 1000
	bytesPerPoll       = 1 << 20
)

// poller reads sources repeatedly. It compares contents instead of waiting for events, which network file systems do not
// send, and which editors and mounted Secrets cause for other files.
type poller struct {
	sources Sources
	last    contents
	infos   []fs.FileInfo // of documents and lists, from before they were last read

	skipFiles, skipSecrets int // polls until they are read again
}

// poll reads the sources, and reports whether they are as at the previous poll. If not, a file may be half written.
func (p *poller) poll() (c contents, stable bool) {
	c = p.last
	p.skipFiles--
	if infos := p.stat(); p.skipFiles < 0 || !slices.EqualFunc(infos, p.infos, looksSame) {
		c.readFiles(p.sources)
		p.infos, p.skipFiles = infos, c.size()/bytesPerPoll
	}
	if p.skipSecrets--; p.skipSecrets < 0 || c.version != p.last.version {
		c.readSecrets(p.sources)
		p.skipSecrets = (len(c.secrets) - 1) / secretFilesPerPoll
	}
	if stable = c.version == p.last.version; !stable {
		p.skipFiles, p.skipSecrets = 0, 0
	}
	p.last = c
	return c, stable
}

func (p *poller) stat() (infos []fs.FileInfo) {
	for _, path := range slices.Concat(p.sources.Files, p.sources.Lists.Files) {
		info, _ := os.Stat(path) // nil causes a read, which reports the error
		infos = append(infos, info)
	}
	return infos
}

func looksSame(a, b fs.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// reset makes the next poll read everything, and compare it with v.
func (p *poller) reset(v version) { *p = poller{sources: p.sources, last: contents{version: v}} }
