package share_test

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/valkeytest"
	"github.com/proxyfleet/fleet/lease"
	"github.com/proxyfleet/fleet/lease/share"
	"github.com/proxyfleet/fleet/lease/valkeylog"
)

// roleVariable makes the test binary a holder or a client of the URL in its argument.
const roleVariable = "SHARE_TEST_ROLE"

func TestMain(m *testing.M) {
	role := map[string]func(url string) error{"holder": holderProcess, "client": clientProcess}[os.Getenv(roleVariable)]
	if role == nil {
		_ = flag.Set("test.parallel", "6") // the tests mostly wait; the command line overrides it
		os.Exit(m.Run())
	}
	if err := role(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// process is a child that answers each line of input with a line of output.
type process struct {
	*os.Process
	in  io.Writer
	out *bufio.Reader
}

func spawn(t testing.TB, role, url string) process {
	cmd := exec.CommandContext(t.Context(), os.Args[0], url)
	cmd.Env, cmd.Stderr = append(os.Environ(), roleVariable+"="+role, "GORACE=halt_on_error=1"), os.Stderr
	in, err := cmd.StdinPipe()
	want(t, nil, err)
	out, err := cmd.StdoutPipe()
	want(t, nil, err)
	want(t, nil, cmd.Start())
	t.Cleanup(func() {
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() > 0 {
			t.Errorf("%s: %v", role, err)
		}
	})
	return process{cmd.Process, in, bufio.NewReader(out)}
}

func candidates(n int) []lease.Candidate {
	all := make([]lease.Candidate, n)
	for i := range all {
		all[i] = theProxy()
		all[i].Key, all[i].Endpoint.Name = strconv.Itoa(i), strconv.Itoa(i)
	}
	return all
}

// holderProcess runs a store, and prints on request whether it is the holder.
func holderProcess(url string) error {
	s, err := share.New(share.Config{Log: valkeylog.Config{URL: url}})
	if err != nil {
		return err
	}
	for _, c := range candidates(valkeytest.Proxies) {
		s.Set(c)
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		defer stop()
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			fmt.Println(s.Holds())
		}
	}()
	return s.Run(ctx)
}

func TestFaults(t *testing.T) {
	t.Parallel()
	term := 10 * time.Second // a holder that stalls for a term counts as dead, which would be a second fault
	programs := []string{valkeytest.Valkey}
	if valkeytest.Long() {
		programs, term = append(programs, valkeytest.Redis), 3*time.Second // the default
	}
	for _, program := range programs {
		for _, fault := range valkeytest.Faults() {
			t.Run(program+"/"+fault.Name, func(t *testing.T) {
				t.Parallel()
				fault.Test(t, program, term, func(url string) valkeytest.Holders { return startHolders(t, url) })
			})
		}
	}
}

func startHolders(t *testing.T, url string) valkeytest.Holders {
	first, second := spawn(t, "holder", url), spawn(t, "holder", url)
	client, _ := run(t, url)
	return valkeytest.Holders{
		Store: func() lease.Store { return client },
		Current: func() *os.Process {
			var holds bool
			want(t, nil, errorOf(fmt.Fprintln(first.in)))
			want(t, nil, errorOf(fmt.Fscanln(first.out, &holds)))
			if holds {
				return first.Process
			}
			return second.Process
		},
	}
}
