package authority

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func open(t *testing.T, dir string) tls.Certificate {
	path := filepath.Join(dir, "ca.key")
	if err := Create(path); err != nil {
		t.Fatal(err)
	}
	return must(tls.LoadX509KeyPair(path, path))
}

func TestCreateKeepsOnePrivateFile(t *testing.T) {
	dir := t.TempDir()
	if first := open(t, dir); !first.Leaf.Equal(open(t, dir).Leaf) {
		t.Error("the second call replaced the CA")
	}
	if files := must(os.ReadDir(dir)); len(files) != 1 || must(files[0].Info()).Mode() != 0o600 {
		t.Errorf("got %v, want one file with mode 0600", files)
	}
}

func TestCertificatesStayValid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, roots := open(t, t.TempDir()), x509.NewCertPool()
		roots.AddCert(ca.Leaf)
		a := must(New(ca))
		for range 10 {
			for _, host := range []string{"shop.test", "192.0.2.1", "2001:db8::1"} {
				leaf := must(x509.ParseCertificate(must(a.Certificate(host)).Certificate[0]))
				if _, err := leaf.Verify(x509.VerifyOptions{DNSName: host, Roots: roots}); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(23 * time.Hour)
		}
		time.Sleep(time.Until(ca.Leaf.NotAfter) + time.Hour)
		if _, err := New(ca); err == nil {
			t.Error("an expired CA is accepted")
		}
	})
}

func TestCacheIsBounded(t *testing.T) {
	a := must(New(open(t, t.TempDir())))
	for i := range maxCached {
		a.cache[fmt.Sprint(i)] = issued{}
	}
	if first := must(a.Certificate("shop.test")); first != must(a.Certificate("shop.test")) || len(a.cache) != maxCached {
		t.Errorf("the cache has %d entries, want %d with the newest", len(a.cache), maxCached)
	}
}

func TestUnusableCA(t *testing.T) {
	ca, other := open(t, t.TempDir()), open(t, t.TempDir())
	other.PrivateKey = ca.PrivateKey
	for name, c := range map[string]tls.Certificate{"nothing": {}, "a wrong key": other, "a site's": *must(must(New(ca)).Certificate("a"))} {
		if _, err := New(c); err == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}
