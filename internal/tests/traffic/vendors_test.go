package traffic

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/internal/testbed/world"
)

// documentedLine returns the line of docs/guides/vendors.md for a vendor, with the account and the address of its mock.
func documentedLine(t testing.TB, vendor, address string) string {
	t.Helper()
	page, err := os.ReadFile("../../../docs/guides/vendors.md")
	testenv.Check(t, err)
	found := regexp.MustCompile(`(?m)^\| ` + vendor + " \\| `(http://[^`@]+@)").FindSubmatch(page)
	if found == nil {
		t.Fatalf("the page has no line for %s", vendor)
	}
	return strings.NewReplacer("ACCOUNT", "acme7", "ZONE", "res1", "PACKAGE", "4711", "PASSWORD", world.VendorPassword).Replace(string(found[1])) + address
}

// vendorFleet is a fleet whose only proxy is a vendor's.
type vendorFleet struct {
	*world.Fleet
	t      testing.TB
	world  *world.World
	vendor *world.Vendor
}

func startVendorFleet(t testing.TB, p world.Program, name string, c world.VendorConfig, flags ...string) vendorFleet {
	t.Helper()
	w := world.New(t)
	c.Format = world.LoginFormats()[name]
	v := w.StartVendor(c)
	line := documentedLine(t, name, v.Address)
	if c.Scheme != "" {
		line = c.Scheme + strings.TrimPrefix(line, "http")
	}
	f := w.StartFleet(p, append(flags, "--proxies", w.Write("proxies.txt", line+"\n"), "--proxies-rotating", "--proxies-probe-url", world.ProbeURL)...)
	f.AwaitReady(1)
	return vendorFleet{f, t, w, v}
}

// get returns the exit that a site sees of a new connection.
func (f vendorFleet) get(user, page string) (string, error) {
	c := f.world.Client("http://" + user + ":x@" + f.Gateway)
	defer c.CloseIdleConnections()
	return world.Get(f.t.Context(), c, page)
}

func (f vendorFleet) exit(user, page string) string {
	f.t.Helper()
	exit, err := f.get(user, page)
	testenv.Check(f.t, err)
	return exit
}

func TestDocumentedLinesOfVendors(t *testing.T) {
	p := world.Build(t)
	for name := range world.LoginFormats() {
		t.Run(name, func(t *testing.T) { checkLogins(t, startVendorFleet(t, p, name, world.VendorConfig{})) })
	}
	t.Run("SOCKS5", func(t *testing.T) {
		checkLogins(t, startVendorFleet(t, p, "IPRoyal", world.VendorConfig{Scheme: "socks5h"}))
	})
}

func checkLogins(t *testing.T, f vendorFleet) {
	plain, secure := "http://"+world.Host(0)+"/", "https://"+world.Host(1)+"/"
	seen := map[string]bool{}
	for _, c := range []struct{ user, country string }{
		{"any", ""}, {"country=fr", "fr"}, {"session=a", ""}, {"session=b-country-us", ""}, {"session=a,country=de", "de"}, {"session=a,country=US", "us"},
	} {
		first, second := f.exit(c.user, plain), f.exit(c.user, secure)
		if seen[first] || seen[second] || (first == second) != strings.Contains(c.user, "session") {
			t.Errorf("%s has the exits %s and %s after %v", c.user, first, second, seen)
		}
		if a, b := f.vendor.Country(first), f.vendor.Country(second); a != c.country || b != c.country {
			t.Errorf("%s has exits in %q and %q", c.user, a, b)
		}
		seen[first], seen[second] = true, true
	}
	if _, err := f.get("country=us-session-1", plain); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("a country with a parameter in it: %v, want status 503", err)
	}
}

func TestDeadExitsOfVendorCostNoPage(t *testing.T) {
	deaths := []*world.Answer{{}, {Status: 502}, {Status: 502, Header: "X-Brd-Error: No peer"}}
	dead := func(n int) *world.Answer {
		return map[int]*world.Answer{1: deaths[0], 2: deaths[1], 6: deaths[2]}[n%10]
	}
	f := startVendorFleet(t, world.Build(t), "Bright Data", world.VendorConfig{Dead: dead})
	for i := range 24 {
		page := []string{"http://", "https://"}[i%2] + world.Host(i) + "/"
		f.exit("any", page)
		session := fmt.Sprint("session=", i)
		f.vendor.KillExit(f.exit(session, page), deaths[i%3])
		if second, third := f.exit(session, page), f.exit(session, page); second != third {
			t.Errorf("after its exit has died, a session has %s and then %s", second, third)
		}
	}
}

func TestRefusedAccountIsShownAndComesBack(t *testing.T) {
	p, page := world.Build(t), "https://"+world.Host(0)+"/"
	for cause, answer := range map[string]*world.Answer{
		"traffic used up": {Status: 402, Header: "X-Webshare-Reason: bandwidthlimit"},
		"wrong login":     {Status: 407},
	} {
		t.Run(cause, func(t *testing.T) {
			f := startVendorFleet(t, p, "Webshare", world.VendorConfig{})
			f.exit("any", page)
			f.vendor.Refuse(answer)
			_, first := f.get("any", "http://"+world.Host(0)+"/")
			poll.Until(t, "get proxies shows the cause", func() bool { return strings.Contains(f.Ask("get", "proxies"), cause) })
			var refusal error
			poll.Until(t, "the refusal names the cause", func() bool {
				_, refusal = f.get("wait=0s", "http://"+world.Host(0)+"/")
				return strings.Contains(fmt.Sprint(refusal), "503") && strings.Contains(fmt.Sprint(refusal), cause)
			})
			name, _, _ := strings.Cut(strings.Split(f.Ask("get", "proxies"), "\n")[1], " ")
			shown := map[string]string{"the first error": fmt.Sprint(first), "the refusal": fmt.Sprint(refusal), "explain": f.Ask("explain", name)}
			f.vendor.Refuse(nil)
			f.exit("any", page)
			f.Kill()
			shown["the log"] = f.Log()
			for where, text := range shown {
				if !strings.Contains(text, cause) || strings.Contains(text, world.VendorPassword) || strings.Contains(text, "acme7") {
					t.Errorf("%s lacks the cause, or has the login: %s", where, text)
				}
			}
		})
	}
}
