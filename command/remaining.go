package command

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"strings"

	"github.com/proxyfleet/fleet/proxy"
)

// remaining counts the instances that outlive a standalone server.
type remaining struct {
	known     int
	uncertain int // their create or their deletion is not confirmed
}

// remaining reads the records, which stay in memory after the service is closed.
func (s *standalone) remaining() (r remaining) {
	ends := map[string]bool{}
	for _, p := range s.configuration.Providers {
		ends[p.Name] = !s.options.program.Providers[p.Type].Outlives
	}
	all, err := proxy.View(context.Background(), s.service.Store())
	if err != nil {
		return r
	}
	for _, p := range all.All() {
		switch in := p.Status.Instance; {
		case in.ID == "" || ends[in.Provider]:
		case in.Incarnation == "" || p.Deleting:
			r.uncertain++
		default:
			r.known++
		}
	}
	return r
}

func (r remaining) total() int { return r.known + r.uncertain }

// sentence says how many instances keep running, and which command deletes them.
func (r remaining) sentence(command string) string {
	subject, object := fmt.Sprintf("%d instances keep", r.total()), "them"
	switch {
	case r.total() == 1 && r.known == 1:
		subject, object = "1 instance keeps", "it"
	case r.total() == 1:
		subject, object = "1 instance may keep", "it"
	case r.uncertain > 0:
		subject = "up to " + subject
	}
	return fmt.Sprintf("%s running, and may incur charges; to delete %s: %s", subject, object, command)
}

func (s *standalone) logRemaining() {
	if r := s.remaining(); r.total() > 0 {
		s.log.Warn("instances keep running, and may incur charges", "instances", r.total(), "deleteWith", s.options.downCommand())
	}
}

func (s *standby) logRemaining() {
	if active := s.active.Load(); active != nil {
		active.logRemaining()
	}
}

// logRemaining logs nothing, because another replica takes over.
func (*replica) logRemaining() {}

func (c *commandRun) printRemaining() {
	if r := c.remaining(); r.total() > 0 {
		c.say("%s", r.sentence(c.options.downCommand()))
	}
}

// downCommand returns the command line that deletes the instances of this fleet.
func (d *documents) downCommand() string {
	words := []string{"proxyfleet", "down"}
	for _, file := range d.files {
		words = append(words, "-f", shellWord(file))
	}
	if d.state != "" {
		words = append(words, "--state", shellWord(d.state))
	}
	return strings.Join(words, " ")
}

var plainWord = regexp.MustCompile(`^[\w./:+-]+$`)

func shellWord(path string) string {
	switch {
	case plainWord.MatchString(path):
		return path
	case runtime.GOOS == "windows":
		return `"` + path + `"`
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
