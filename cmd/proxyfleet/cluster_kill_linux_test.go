package main

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cluster"
	"github.com/proxyfleet/fleet/internal/testbed/poll"
)

// The leader of two replicas is killed, suspended or disconnected in the middle of an operation, and the other takes over. No
// instance is duplicated, and one sweep leaves no orphan. Untouched proxies stay Ready and keep their instances. Both replicas
// answer reads throughout. Leases resume, and the log reports the earlier ones as lost.
//
// KILLS sets the number of kills. SEED repeats an earlier run.
func TestLeaders(t *testing.T) {
	t.Parallel()
	kills := number("KILLS", 8)
	worlds := min(5, max(1, kills/50))
	r := newClusterEnv(t, cluster.Config{})
	total := tally{}
	t.Run("worlds", func(t *testing.T) {
		world := func(name string, points func() []end, times int) {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				m := newClusterWorld(t, r.cluster, name, "--namespace", name, "--gc-allow-namespaced", "--gc-interval", "1h")
				m.begin()
				m.run(points, times)
				total.add(m.counted, len(m.cloud.History()))
				t.Logf("the slowest failover took %v", m.slowest.Round(100*time.Millisecond))
			})
		}
		for n := range worlds {
			world(fmt.Sprintf("killed%d", n), deaths, (kills+worlds-1)/worlds)
		}
		world("cut-off", absences, max(2, kills/10))
	})
	t.Log(total.String())
}

// end is one way to end a leader. It returns the point that was hit, or "" if none was reached and the leader is unharmed.
type end struct {
	name string
	meet func(*clusterWorld) (hit string)
}

// run ends the given number of leaders, with an audit after every ten and at the end.
func (m *clusterWorld) run(ends func() []end, times int) {
	var due []end
	for n := range times {
		if len(due) == 0 {
			due = ends()
			m.random.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
		}
		next := due[0]
		due = due[1:]
		if m.random.IntN(2) == 0 {
			m.stormy()
		} else {
			m.cloud.Heal()
		}
		hit := next.meet(m)
		m.gate.arm(nil)
		m.hear(nil)
		if hit == "" {
			hit = "not reached in time: " + next.name
		}
		m.counted[hit]++
		if m.t.Failed() {
			m.t.Fatalf("end %d, %s: %s", n, next.name, hit)
		}
		m.judge()
		if n%10 == 9 || n == times-1 {
			m.audit()
		}
	}
}

// deaths are the points at which leaders are killed.
func deaths() []end {
	all := []end{
		{"a random moment", (*clusterWorld).atRandom},
		{"a random moment", (*clusterWorld).atRandom},
		{"the first seconds of a term", (*clusterWorld).atStart},
		{"the first seconds of a term", (*clusterWorld).atStart},
	}
	for when, how := range []string{before: "sent, and never done", during: "sent, and done when the leader was dead", after: "done, and not answered"} {
		for _, call := range []struct{ name, method string }{{"a create", http.MethodPost}, {"a delete", http.MethodDelete}} {
			all = append(all, end{call.name, func(m *clusterWorld) string {
				return m.killed(m.atCall(moment(when), call.method, call.name+": "+how, (*replica).fell))
			}})
		}
	}
	for n := range 5 {
		all = append(all,
			end{"a write", func(m *clusterWorld) string { m.wanted(); return m.atWrite(n+1, "declared", m.pick(false), m.declare) }},
			end{"a write", func(m *clusterWorld) string { return m.atWrite(n+1, "moved", m.pick(true), m.move) }})
	}
	for n := range 2 {
		all = append(all, end{"a write", func(m *clusterWorld) string {
			m.spared()
			return m.atWrite(n+1, "deleted", m.pick(true), m.undeclare)
		}})
	}
	return all
}

// absences are the ways to suspend or disconnect a leader without killing it.
func absences() []end {
	atRandom := func(m *clusterWorld, act func(*replica)) *replica {
		leader, _ := m.leader()
		for range m.random.IntN(4) {
			m.disturb()
			m.anyMoment(300 * time.Millisecond)
		}
		act(leader)
		return leader
	}
	var all []end
	for what, absence := range map[string]struct{ leave, back func(*replica) }{
		"stopped": {(*replica).stop, (*replica).resume},
		"cut off": {func(r *replica) { r.way.Cut() }, func(r *replica) { r.way.Mend() }},
		"frozen":  {func(r *replica) { r.way.Freeze() }, func(r *replica) { r.way.Mend() }},
	} {
		all = append(all,
			end{what, func(m *clusterWorld) string {
				return m.away(atRandom(m, absence.leave), absence.back, what+" at a random moment")
			}},
			end{what, func(m *clusterWorld) string {
				gone, hit := m.atCall(after, http.MethodPost, what+" when a create is done", absence.leave)
				return m.away(gone, absence.back, hit)
			}},
			end{what, func(m *clusterWorld) string {
				gone, hit := m.atCall(after, http.MethodDelete, what+" when a delete is done", absence.leave)
				return m.away(gone, absence.back, hit)
			}})
	}
	return append(all, end{"cut off", func(m *clusterWorld) string {
		var cut time.Time
		leader := atRandom(m, func(r *replica) { cut = time.Now(); r.way.Cut() })
		m.anyMoment(3 * time.Second)
		leader.way.Mend()
		stalled := time.Since(cut) > 4*time.Second
		m.calm(leader)
		if stalled {
			return "cut off for longer than meant"
		}
		if now, _ := m.leader(); now != leader {
			m.t.Error("a leader that is cut off for a moment leads no more")
		}
		return "cut off for less than 4s: the term goes on"
	}})
}

// stop suspends a process.
func (r *replica) stop() {
	r.dying.Store(true)
	r.signal(syscall.SIGSTOP)
}

// resume continues a suspended process.
func (r *replica) resume() { r.signal(syscall.SIGCONT) }

// killed waits for the takeover from a dead leader, and starts a new replica in its place. If none was killed, hit is "".
func (m *clusterWorld) killed(dead *replica, hit string) string {
	m.t.Helper()
	if hit == "" {
		return ""
	}
	if m.random.IntN(8) != 0 {
		m.free()
	}
	m.launch(dead.way)
	m.succeeded(dead)
	m.join(dead.way)
	return hit
}

// other returns the other replica.
func (m *clusterWorld) other(r *replica) *replica {
	if m.ways[0] == r.way {
		return m.ways[1].replica
	}
	return m.ways[0].replica
}

func (m *clusterWorld) atRandom() string {
	leader, _ := m.leader()
	for range m.random.IntN(6) {
		m.spared()
		m.disturb()
		m.anyMoment(300 * time.Millisecond)
	}
	leader.fell()
	return m.killed(leader, "at a random moment")
}

// atStart kills a leader, and the next one as soon as it leads, or soon after.
func (m *clusterWorld) atStart() string {
	leader, next := m.leader()
	leader.fell()
	m.disturb()
	m.free()
	m.launch(leader.way)
	m.join(leader.way)
	poll.For(m.t, func() string {
		if !next.leads() && !leader.way.replica.leads() {
			return "there is no leader"
		}
		return ""
	})
	if !next.leads() {
		next = leader.way.replica
	}
	m.disturb()
	m.anyMoment(time.Second)
	next.fell()
	m.counted["on the way to the first second of a term"]++
	return m.killed(next, "in the first second of a term")
}

// atCall ends a leader at a call of the cloud.
func (m *clusterWorld) atCall(when moment, method, hit string, act func(*replica)) (ended *replica, met string) {
	m.t.Helper()
	leader, _ := m.leader()
	t := newTrap(when, method, func() { act(leader) })
	m.gate.arm(t)
	m.move(m.pick(true))
	if !m.gate.await(t) {
		return nil, ""
	}
	return leader, hit
}

// atWrite kills a leader when the n-th change of a proxy that follows a request is stored.
func (m *clusterWorld) atWrite(n int, what, name string, request func(string)) string {
	m.t.Helper()
	leader, _ := m.leader()
	t := newTrap(after, "", leader.fell) // which no call matches
	m.gate.arm(t)
	count := 0
	m.hear(func(changed string) {
		if changed != name {
			return
		}
		if count++; count > n { // the request itself is the first
			m.gate.springs(t)
		}
	})
	request(name)
	if !m.gate.await(t) {
		return ""
	}
	return m.killed(leader, fmt.Sprintf("write %d of a proxy that is %s", n, what))
}

// away waits for the takeover from a suspended or disconnected leader, restores that one, and checks that it follows.
func (m *clusterWorld) away(gone *replica, back func(*replica), hit string) string {
	m.t.Helper()
	if hit == "" {
		return ""
	}
	m.succeeded(gone)
	if !gone.dying.Load() {
		poll.Until(m.t, "a leader without an API server has learned of its successor", func() bool {
			log := gone.log.String()
			return strings.LastIndex(log, `"msg":"the term has ended`) > strings.LastIndex(log, `"msg":"leases are granted"`)
		})
		m.leases(gone)
	}
	for range m.random.IntN(4) {
		m.disturb()
	}
	m.anyMoment(2 * time.Second)
	back(gone)
	poll.For(m.t, func() string {
		if !strings.Contains(gone.lastOfTerms(), "leads no more") {
			return "a leader that was away leads on"
		}
		return ""
	})
	if over, began := gone.log.find("this replica leads no more", "time"), m.other(gone).log.find("this replica leads", "time"); !gone.dying.Load() && over >= began {
		m.t.Errorf("a term began at %s, and the one before ended at %s", began, over)
	}
	poll.For(m.t, gone.ready)
	m.leases(gone)
	if gone.dying.CompareAndSwap(true, false) {
		m.readers.Go(func() { m.read(gone) })
	}
	return hit
}
