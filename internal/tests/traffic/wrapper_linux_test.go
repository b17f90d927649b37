package traffic

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

func (u *user) finishBy(j *job, want syscall.Signal) {
	u.Helper()
	j.Wait()
	if status := j.ProcessState.Sys().(syscall.WaitStatus); !status.Signaled() || status.Signal() != want || strings.Contains(j.stderr.String(), "goroutine") {
		u.Errorf("got %v, want death by %v:\n%s", j.ProcessState, want, &j.stderr)
	}
}

// below returns a run as the arguments of another program.
func (u *user) below(program []string, args ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(u.Context(), 2*poll.Patience)
	u.Cleanup(cancel)
	run := []string{string(u.program), "run", "--proxies", u.list, "--proxies-probe-url", world.ProbeURL}
	cmd := exec.CommandContext(ctx, program[0], slices.Concat(program[1:], run, args)...)
	cmd.Dir, cmd.Env = u.home, u.env
	return cmd
}

func testEndsBySignal(u *user) {
	for _, s := range []syscall.Signal{syscall.SIGINT, syscall.SIGKILL, syscall.SIGSEGV, syscall.SIGUSR1} {
		u.finishBy(u.start("--", "sh", "-c", fmt.Sprintf("ulimit -c 0; kill -%d $$", s)), s)
	}
	j := u.start("--", "sh", "-c", "exit 130")
	u.finish(j, 130)

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Check(u, err)
	defer silent.Close()
	u.list = u.world.Write("silent.txt", silent.Addr().String())
	j = u.start("--", "true")
	poll.Until(u, "the run waits for its proxy", func() bool { return strings.Contains(j.stderr.String(), "waiting for proxies") })
	j.Process.Signal(syscall.SIGTERM)
	u.finishBy(j, syscall.SIGTERM)
}

// The first process of a PID namespace inherits all orphans, and cannot die of a signal of its own.
func testFirstProcess(u *user) {
	testenv.Installed(u, "unshare", "util-linux")
	container := []string{"unshare", "--pid", "--fork", "--mount-proc", "--kill-child"}
	if output, err := exec.Command(container[0], append(container[1:], "true")...).CombinedOutput(); err != nil {
		testenv.Unavailable(u, fmt.Errorf("no PID namespace: %w: %s", err, output))
	}
	const script = `echo "parent $PPID"
for orphan in $(for i in 1 2 3; do sleep 0.1 >/dev/null & echo $!; done); do
	while [ -e /proc/$orphan ]; do sleep 0.1; done
done
trap 'echo USR1; kill -TERM 1' USR1
kill -USR1 1
while sleep 0.1; do :; done`
	cmd := u.below(container, "--", "sh", "-c", script)
	if got, _ := cmd.Output(); string(got) != "parent 1\nUSR1\n" || cmd.ProcessState.ExitCode() != 128+int(syscall.SIGTERM) {
		u.Errorf("got %q and %v", got, cmd.ProcessState)
	}
}

// spend is a script that fetches pages until the gateway refuses one.
const spend = `curl -fs --fail-early "$0?[1-9999]" >/dev/null; `

func testByteLimitEndsCommand(u *user) {
	for _, rest := range []string{"(sleep 600; echo woken); echo woken", "exit 0"} {
		j := u.start("--leases", filepath.Join(u.TempDir(), "leases.db"), "--byte-limit", "20kB/month", "--", "sh", "-c", spend+rest, pages(1, 1)[0])
		if got := u.finish(j, 1, `per month\) is reached.*\n.*--byte-limit-wait.*\n$`); got != "" {
			u.Errorf("the command has printed %q", got)
		}
	}
}

func testByteLimitLetsCommandWait(u *user) {
	spare := u.world.Write("spare.txt", u.world.StartProxy(world.ProxyConfig{}).URL)
	for _, flags := range [][]string{
		{"--byte-limit", "20kB/day"},
		{"--byte-limit", "20kB/month", "--byte-limit-wait"},
		{"--byte-limit", "20kB/day", "--fallback-proxies", spare, "--byte-limit", "1B/month,fallback=true"},
	} {
		flags = append(flags, "--leases", filepath.Join(u.TempDir(), "leases.db"))
		u.finish(u.start(append(flags, "--", "sh", "-c", spend+"sleep 0.3; exit 7", pages(1, 1)[0])...), 7, "a byte limit is reached",
			`all proxies +\d\d\.\d kB +20\.0 kB per`)
	}
}

// A byte limit moves no crawl to the fallback proxies, so they are no reason to wait.
func testByteLimitBesideFallback(u *user) {
	list := "url,region\n"
	for _, p := range u.proxies {
		list += p.URL + ",eu\n"
	}
	u.list = u.world.Write("metered.csv", list)
	spare := u.world.Write("spare.txt", u.world.StartProxy(world.ProxyConfig{}).URL)
	j := u.start("--fallback-proxies", spare, "--byte-limit", "20kB/month,region=eu", "--", "sh", "-c", spend+spend+"exec sleep 600", pages(1, 1)[0])
	u.finish(j, 1, "--byte-limit-wait")
}

// The command leaves its line open while the run prints a finding and its progress.
func testTerminal(u *user) {
	testenv.Installed(u, "tmux", "tmux")
	dir, err := os.MkdirTemp("", "tmux") // the path of a socket must be short
	testenv.Check(u, err)
	defer os.RemoveAll(dir)
	tmux := []string{"tmux", "-f", "/dev/null", "-S", filepath.Join(dir, "socket")}
	ask := func(args ...string) string {
		output, _ := exec.Command(tmux[0], append(tmux[1:], args...)...).Output()
		return string(output)
	}
	screen := func() string { return ask("capture-pane", "-p", "-J", "-S", "-") }
	u.world.Sites.Ban(world.Host(0), u.proxies[0].Exit)
	const script = `printf 'fetching... '; until [ -e stop ]; do curl -s "$0" >/dev/null; sleep 0.2; done; printf done`
	testenv.Check(u, u.below(append(tmux, "new-session", "-d", "-x", "80", "-y", "6", "sh", "-c", `"$@"; echo "code $?"; read -r _`, "sh"),
		"--cooldown-window", "1h", "--", "sh", "-c", script, pages(1, 1)[0]).Run())
	defer ask("kill-server")
	await := func(pattern string) {
		u.Helper()
		poll.Until(u, pattern, func() bool { return regexp.MustCompile(pattern).MatchString(screen()) })
	}
	await(`(?m)^proxyfleet: \S+ has banned 1 of \d proxies *$`)
	await(`(?m)^proxyfleet: \w+: \d+ pages, \d+ refusal`)
	testenv.Check(u, os.WriteFile(filepath.Join(u.home, "stop"), nil, 0o600))
	await("code 0")
	got, banned := screen(), strings.TrimPrefix(u.proxies[0].URL, "http://")
	if !regexp.MustCompile(`\nfetching\.\.\. done *\nSITE `).MatchString(got) || !strings.Contains(got, " "+banned) || regexp.MustCompile(`level=|.{80}\S`).MatchString(got) {
		u.Errorf("the screen:\n%s", got)
	}
}
