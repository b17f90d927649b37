package manifest_test

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/manifest"
	"github.com/proxyfleet/fleet/proxy"
)

func list(host string, n int) string {
	var s strings.Builder
	for i := range n {
		fmt.Fprintf(&s, "%s.example:8080:user%d:sesame\n", host, i)
	}
	return s.String()
}

func TestListedProxiesKeepTheirNames(t *testing.T) {
	const a, b = "192-0-2-1-80-kse75l2gcg", "1-80-ya3ykc4wet"
	bubble(t, "192.0.2.1:80:u:old\n[::1]:80\n", func(t *testing.T, f *fixture) {
		f.isList = true
		f.run()
		f.wantProxies(b+"=", a+"=")
		f.edit("port,host,user,pass\n80,0::1,,\n80,192.0.2.1,u,new\n")
		f.wantProxies(b+"=", a+"=")
		p, err := f.memory.Get(t.Context(), proxy.Key{Namespace: "default", Name: a})
		if err != nil {
			t.Fatal(err)
		}
		if in, err := f.memory.Inputs(t.Context(), p); err != nil || in.Password.Reveal() != "new" || p.Generation != 1 {
			t.Errorf("generation %d, error %v, or the old password", p.Generation, err)
		}
	})
}

func TestCapacityAndRotationOfEntries(t *testing.T) {
	other := manifest.Lists{MaxLeases: 7, Rotating: true}
	for _, c := range []struct {
		cells     string
		lists     manifest.Lists
		maxLeases int32
		rotating  bool
		warns     bool
	}{
		{",", manifest.Lists{}, 100, false, false},
		{",", other, 7, true, false},
		{"500.0,Yes", manifest.Lists{}, 500, true, false},
		{"1,false", other, 1, false, false},
		{",10 min", manifest.Lists{}, 100, false, false},
		{"0,", other, 7, true, true},
		{"sesame,", other, 7, true, true},
		{"4294967297,", other, 7, true, true},
	} {
		c.lists.Files = []string{filepath.Join(t.TempDir(), "proxies.csv")}
		writeFile(t, c.lists.Files[0], "host,port,user,pass,Max_Leases,rotating\n192.0.2.1,80,u,p,"+c.cells+"\n")
		set, err := manifest.Load(manifest.Sources{Lists: c.lists})
		if err != nil {
			t.Fatalf("%q: %v", c.cells, err)
		}
		if said := fmt.Sprint(set.Warnings); strings.Contains(said, "max leases") != c.warns || strings.Contains(said, "sesame") {
			t.Errorf("%q: the warnings are %s", c.cells, said)
		}
		d, named := set.Proxies[proxy.Key{Namespace: "default", Name: "192-0-2-1-80-kse75l2gcg"}]
		if !named || d.Spec.MaxLeases != c.maxLeases || d.Spec.Rotating != c.rotating {
			t.Errorf("%q: got %+v, want the usual name, %d leases, and rotating %v", c.cells, set.Proxies, c.maxLeases, c.rotating)
		}
	}
}

func TestSkippedLinesAreNamed(t *testing.T) {
	text := "h:1:u:sesame-1\nh:1:u:sesame-2\nu:sesame-1@H:1\nh:sesame\n-h:1\n" + strings.Repeat("long_", 40) + ":65535\n"
	bubble(t, text, func(t *testing.T, f *fixture) {
		f.isList = true
		f.run()
		f.count(3)
		got := f.log.Drain()
		for _, line := range []string{":3:", ":4:", ":5:"} {
			if !strings.Contains(got, f.file+line) || strings.Contains(got, "sesame") {
				t.Errorf("want line %s and no password in: %s", line, got)
			}
		}
	})
}

func TestEditsOfAList(t *testing.T) {
	four := list("a", 4)
	chop := func(s string, n int) string { return s[:len(s)-n] }
	for _, c := range []struct {
		name, before, after string
		refused             bool
		count               int
	}{
		{"replaced", four, list("b", 5), false, 5},
		{"a range stays", "h:1-4\n", "h:1-4\ni:1\n", false, 5},
		{"shorter JSON", four, `["h:1","h:2"]`, false, 2},
		{"cut JSON", four, `["h:1","h:2",`, true, 4},
		{"half", four, list("b", 2), false, 2},
		{"less than half", four, list("a", 1), true, 4},
		{"empty", four, "", true, 4},
		{"an error page", four, "<html>\n502\n</html>\n", true, 4},
		{"cut in a password", four, chop(list("b", 4), 3), true, 4},
		{"longer, but cut in a host", four, list("b", 5) + "b.exa", true, 4},
		{"cut, and never had a final line break", chop(four, 1), chop(four, 3), true, 4},
		{"shorter, and never had a final line break", chop(four, 1), chop(list("a", 3), 1), false, 3},
		{"appended to without a line break", four, four + "b.example:1", false, 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, c.before, func(t *testing.T, f *fixture) {
				f.isList = true
				f.run()
				f.edit(c.after)
				f.count(c.count)
				f.wantRefused(c.refused)
				if got := f.logged(slog.LevelError); (len(got) == 1) != c.refused {
					t.Errorf("errors: %q", got)
				}
			})
		})
	}
}

func TestProxiesMoveBetweenDocumentsAndLists(t *testing.T) {
	f := newFixture(t, "")
	for _, step := range []struct {
		text            string
		isList, refused bool
	}{
		{externals("a", 10), false, false},
		{list("a", 4), true, true},
		{list("a", 10), true, false},
		{externals("a", 4), false, true},
		{externals("a", 10), false, false},
	} {
		f.isList = step.isList
		f.write(step.text)
		if err := f.apply(); (err != nil) != step.refused {
			t.Fatalf("got %v, want a refusal: %v", err, step.refused)
		}
		f.count(10)
	}
}

func BenchmarkList(b *testing.B) {
	for _, n := range []int{10_000, 100_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			path := filepath.Join(b.TempDir(), "proxies.txt")
			writeFile(b, path, list("gate", n))
			for b.Loop() {
				if set, err := manifest.Load(manifest.Sources{Lists: manifest.Lists{Files: []string{path}}}); err != nil || len(set.Proxies) != n {
					b.Fatal(err)
				}
			}
		})
	}
}
