package command

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/internal/network/authority"
)

func TestCAPrintsOnlyTheCertificate(t *testing.T) {
	flags := listFlags(t, startVendor(t, func() {}))
	server := startCommand(t, append(flags, "--gateway-listen", "127.0.0.1:0", "--gateway-inspect", "*")...)
	var out strings.Builder
	Program{}.Run(t.Context(), []string{"ca", "--server", "http://" + server.address("serving")}, &out, &out)
	path := filepath.Join(filepath.Dir(flags[2]), "proxies.ca.key")
	if ca, err := tls.LoadX509KeyPair(path, path); err != nil || out.String() != authority.PEM(ca.Certificate...) {
		t.Errorf("printed %q; reading the generated CA: %v", &out, err)
	}
}

func TestWrongFlagsOfInspection(t *testing.T) {
	flags := append(listFlags(t, startVendor(t, func() {})), "--gateway-listen", "127.0.0.1:0")
	run, list := strings.Join(flags, " "), flags[2]
	for args, want := range map[string]string{
		run + " --gateway-inspect https://a.test":         "*.example.com",
		run + " --gateway-inspect * --gateway-listen off": "--gateway-listen",
		run + " --gateway-inspect-cert-file a":            "--gateway-inspect-key-file",
		run + " --gateway-site-ca-file " + list:           list,
		"gateway --inspect *":                             "--inspect-cert-file",

		run + " --gateway-inspect * --gateway-inspect-cert-file " + list + " --gateway-inspect-key-file " + list: list,
	} {
		var out strings.Builder
		if code := (Program{}).Run(t.Context(), strings.Fields(args), &out, &out); code == 0 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit code %d and %q, want an error that names %s", args, code, &out, want)
		}
	}
}
