package realproxy

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/testenv"
)

// Exits starts a proxy on each of some loopback addresses, and returns their URLs with logins. They are Squid, tinyproxy and the
// SOCKS5 server MicroSocks in turn. Each connects from its own address, and resolves host to hostAddress.
func Exits(t testing.TB, host, hostAddress string, addresses ...string) (urls []string) {
	t.Helper()
	hosts := writeConfig(t, hostAddress+" "+host+"\n")
	for i, address := range addresses {
		e := exit{t, address, hosts}
		start := []func() *url.URL{e.squid, e.tinyproxy, e.microsocks}[i%3]
		urls = append(urls, start().String())
	}
	return urls
}

// exit is the address of a proxy, and its hosts file.
type exit struct {
	t              testing.TB
	address, hosts string
}

func (e exit) url(scheme, password string, port int) *url.URL {
	return &url.URL{Scheme: scheme, User: url.UserPassword(User, password), Host: e.address + ":" + strconv.Itoa(port)}
}

func (e exit) squid() *url.URL {
	s := squid(e.t, SquidConfig{Name: "exit" + filepath.Ext(e.address)[1:], Login: true})
	s.address = e.address
	s.config += fmt.Sprintf("tcp_outgoing_address %s\nhosts_file %s\n", e.address, e.hosts)
	return e.url("http", SquidPassword, s.start(e.t))
}

func (e exit) tinyproxy() *url.URL {
	s := tinyproxy(e.t)
	s.address = e.address
	s.config += "Bind " + e.address + "\n"
	s.env = e.resolver()
	return e.url("http", TinyproxyPassword, s.start(e.t))
}

func (e exit) microsocks() *url.URL {
	s := server{address: e.address, env: e.resolver(), command: []string{
		testenv.Installed(e.t, "microsocks", "microsocks"), "-i", e.address, "-p", "PORT", "-b", e.address, "-u", User, "-P", TinyproxyPassword,
	}}
	return e.url("socks5h", TinyproxyPassword, s.start(e.t))
}

// resolver returns an environment in which the C library reads the hosts file of the exit.
func (e exit) resolver() []string {
	found, _ := filepath.Glob("/usr/lib/*/libnss_wrapper.so") // the pattern is valid
	if len(found) == 0 {
		testenv.Unavailable(e.t, fmt.Errorf("install the package libnss-wrapper to run this test: %w", os.ErrNotExist))
	}
	return []string{"LD_PRELOAD=" + found[0], "NSS_WRAPPER_HOSTS=" + e.hosts}
}
