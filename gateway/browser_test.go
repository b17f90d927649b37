package gateway_test

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

func TestChromium(t *testing.T) {
	f, _ := banningShop(t)
	f.working("c")
	b := startBrowser(f, "--ignore-certificate-errors")
	alice, bob := b.newContext("session=alice,target=shop.test"), b.newContext("session=bob,target=shop.test")
	f.equal("alice", b.visit(alice, "https://shop.test/1"), "captcha")
	f.equal("bob", b.visit(bob, "https://shop.test/1"), "welcome")

	f.equal("report", f.ask("session=alice", report+"banned"), 200)
	f.equal("alice after her ban", b.visit(alice, "https://shop.test/2"), "c")

	f.equal("bob without TLS", b.visit(bob, "http://shop.test/2"), "welcome")
	f.equal("a page's report", b.evaluate(bob, `fetch("http://proxyfleet.invalid/banned", {method: "POST", mode: "no-cors"}).then(r => r.type)`), "opaque")
	f.equal("reports", &f.store.Faults, "a banned shop.test")
}

// browser drives Chromium by the DevTools protocol, as Playwright and Puppeteer do.
type browser struct {
	f      *fixture
	out    io.Writer
	in     *bufio.Reader
	lastID int
	users  map[string]string // by page
}

type object = map[string]any

func startBrowser(f *fixture, trust string) *browser {
	cmd := exec.Command(testenv.Installed(f, "chromium", "chromium"), "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", trust, "--no-startup-window",
		"--remote-debugging-pipe", "--user-data-dir="+f.TempDir(), "--proxy-server="+f.address, "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")
	if os.Geteuid() == 0 {
		cmd.Args = append(cmd.Args, "--no-sandbox")
	}
	commands, out, _ := os.Pipe()
	in, answers, _ := os.Pipe()
	defer commands.Close()
	defer answers.Close()
	cmd.ExtraFiles = []*os.File{commands, answers}
	cmd.Stderr, cmd.WaitDelay = io.Discard, 30*time.Second // Wait then includes the children, which write to the profile
	if err := cmd.Start(); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { cmd.Process.Kill(); cmd.Wait(); in.Close(); out.Close() })
	in.SetDeadline(time.Now().Add(4 * time.Minute))
	return &browser{f: f, out: out, in: bufio.NewReader(in), users: map[string]string{}}
}

func (b *browser) send(page, method string, params object) int {
	b.lastID++
	message := object{"id": b.lastID, "method": method, "params": params}
	if page != "" {
		message["sessionId"] = page
	}
	b.out.Write(append(must(json.Marshal(message)), 0))
	return b.lastID
}

// call returns the result of a command, and meanwhile answers the browser's requests for a login.
func (b *browser) call(page, method string, params object) object {
	for id := b.send(page, method, params); ; {
		var m struct {
			ID                    int
			Method, SessionID     string
			Params, Result, Error object
		}
		data, err := b.in.ReadBytes(0)
		switch err = cmp.Or(err, json.Unmarshal(bytes.TrimRight(data, "\x00"), &m)); {
		case err != nil || m.ID == id && m.Error != nil:
			b.f.Fatal(method, err, m.Error)
		case m.ID == id:
			return m.Result
		case m.Method == "Fetch.requestPaused":
			b.send(m.SessionID, "Fetch.continueRequest", object{"requestId": m.Params["requestId"]})
		case m.Method == "Fetch.authRequired":
			login := object{"response": "ProvideCredentials", "username": b.users[m.SessionID], "password": token}
			b.send(m.SessionID, "Fetch.continueWithAuth", object{"requestId": m.Params["requestId"], "authChallengeResponse": login})
		}
	}
}

// newContext returns a page in a new context that logs in as user.
func (b *browser) newContext(user string) string {
	id := b.call("", "Target.createBrowserContext", object{})["browserContextId"]
	target := b.call("", "Target.createTarget", object{"url": "about:blank", "browserContextId": id})["targetId"]
	page := b.call("", "Target.attachToTarget", object{"targetId": target, "flatten": true})["sessionId"].(string)
	b.users[page] = user
	b.call(page, "Fetch.enable", object{"handleAuthRequests": true})
	return page
}

func (b *browser) evaluate(page, script string) any {
	return b.call(page, "Runtime.evaluate", object{"expression": script, "awaitPromise": true})["result"].(object)["value"]
}

// visit returns the text of a URL.
func (b *browser) visit(page, url string) any {
	b.call(page, "Page.navigate", object{"url": url})
	return b.evaluate(page, `new Promise(r => document.readyState == "complete" ? r() : onload = r).then(() => document.body.innerText)`)
}
