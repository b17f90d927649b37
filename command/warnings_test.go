package command

import (
	"context"
	"encoding/binary"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"github.com/proxyfleet/fleet/internal/testbed/poll"
	"github.com/proxyfleet/fleet/manifest"
)

// asSaved returns a text as editors and shells save it.
func asSaved(text string) map[string]string {
	crlf := strings.ReplaceAll(text, "\n", "\r\n")
	inUTF16 := func(order binary.AppendByteOrder) string {
		var data []byte
		for _, unit := range utf16.Encode([]rune("\ufeff" + crlf)) {
			data = order.AppendUint16(data, unit)
		}
		return string(data)
	}
	return map[string]string{
		"BOM": "\ufeff" + text, "CRLF": crlf, "CR": strings.ReplaceAll(text, "\n", "\r"),
		"UTF-16LE": inUTF16(binary.LittleEndian), "UTF-16BE": inUTF16(binary.BigEndian),
		"concatenated": "\ufeff" + strings.ReplaceAll(text, "\n", "\n\ufeff"),
	}
}

func TestValidateChecksFilesOfTokens(t *testing.T) {
	for _, c := range []struct {
		flag, text, want string
		code             int
	}{
		{"--token-file", "alpha\nbeta\n", "valid: tokens 2\n", 0},
		{"--token-file", "alpha\nopen sesame\n", "without blanks", 1},
		{"--token-file", "\n", "is empty", 1},
		{"--clients-file", "# crawlers\na read alpha\nb lease beta\n", "valid: clients 2\n", 0},
		{"--clients-file", "# crawlers\na read alpha\nb leases sesame\n", "line 3: the role", 1},
	} {
		for form, text := range asSaved(c.text) {
			path := filepath.Join(t.TempDir(), "tokens")
			replaceFile(t, path, text)
			if code, out := invoke(t, "validate", c.flag, path); code != c.code || !strings.Contains(out, c.want) || strings.Contains(out, "sesame") {
				t.Errorf("%s %q as %s: exit code %d, and %q", c.flag, c.text, form, code, out)
			}
		}
	}
}

func TestRefusedFileOfTokensIsAWarningUntilItIsFixed(t *testing.T) {
	for flag, valid := range map[string]string{"--token-file": "alpha", "--clients-file": "a read alpha"} {
		path := filepath.Join(t.TempDir(), "tokens")
		replaceFile(t, path, valid)
		s := startWithFlags(t, "-f", newOptions(t).files[0], flag, path)
		for _, text := range []string{"a raed alpha", valid} {
			replaceFile(t, path, text)
			poll.Within(t, poll.Patience, func() string {
				if _, answer := readiness(s); strings.Contains(answer, flag+" is not applied") == (text == valid) {
					return fmt.Sprintf("with %q in %s, /readyz says %q", text, flag, answer)
				}
				return ""
			})
		}
	}
}

func TestLeaderWarnsOfEditsThatItDoesNotApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := newOptions(t)
		if err := o.addRule("flag.example"); err != nil {
			t.Fatal(err)
		}
		first, err := os.ReadFile(o.files[0])
		if err != nil {
			t.Fatal(err)
		}
		r := newReplicaWith(t, o, access{}, &manifest.Configuration{}, nil)
		r.configuration.FleetID, r.cluster.Fleet = "home", "home"
		defer inBackground(t.Context(), func(ctx context.Context) { _ = r.elect(ctx) })()
		r.elector.elect <- struct{}{}
		for _, step := range [][2]string{
			{"targets: [{name: a.example}]", `{"warnings":[]}`},
			{"tragets: []", "is not applied; the log"},
			{"targets: [{name: flag.example}]", "is not applied; the log"},
			{"---\n{apiVersion: v1, kind: Secret, metadata: {name: a}}", "is not applied; the log"},
			{"exitURL: https://exit.example/", "until a restart"},
			{"", `{"warnings":[]}`},
		} {
			replaceFile(t, o.files[0], string(first)+step[0])
			time.Sleep(3 * o.documentsPoll)
			if got := r.until("GET /v1/warnings", "", http.StatusOK).Body.String(); !strings.Contains(got, step[1]) {
				t.Errorf("after %q: got %s, want %s", step[0], got, step[1])
			}
		}
	})
}

func TestRefusedCertificateIsAWarningUntilItIsFixed(t *testing.T) {
	cert, key := filepath.Join(t.TempDir(), "cert"), filepath.Join(t.TempDir(), "key")
	certify(t, cert, key)
	s := startWithFlags(t, "-f", newOptions(t).files[0], "--tls-cert-file", cert, "--tls-key-file", key)
	await := func(warning bool) {
		t.Helper()
		poll.Within(t, poll.Patience, func() string {
			if status, answer := readiness(s); status != http.StatusOK || strings.Contains(answer, "certificate is not applied") != warning {
				return fmt.Sprintf("/readyz says %d %q, want a warning: %t", status, answer, warning)
			}
			return ""
		})
	}
	await(false)
	certify(t, cert, filepath.Join(t.TempDir(), "another key"))
	await(true)
	certify(t, cert, key)
	await(false)
}
