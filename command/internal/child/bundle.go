package child

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/proxyfleet/fleet/internal/file/smallfile"
)

// Bundle is a set of trusted certificates. The zero value is empty.
type Bundle struct {
	text []byte
	has  map[string]bool // by DER
}

// Roots returns the certificates that the clients in an environment trust: those of the system, and those that its variables
// name. The error lists the variables that cannot be read; the bundle has the others.
func (e Environment) Roots() (b *Bundle, err error) {
	b = &Bundle{}
	for _, name := range e.bundleVariables() {
		if path := e.get(name); path != "" {
			if problem := b.AddPath(path); problem != nil {
				err = errors.Join(err, fmt.Errorf("%s: %w", name, problem))
			}
		}
	}
	for _, dir := range filepath.SplitList(e.get("SSL_CERT_DIR")) {
		_ = b.AddPath(dir) // OpenSSL and Go skip a missing one too
	}
	if e.get("SSL_CERT_FILE") == "" { // which replaces the file of the system
		b.addSystem()
	}
	return b, err
}

func (b *Bundle) addSystem() {
	for _, path := range []string{
		"/etc/ssl/certs/ca-certificates.crt", // Debian, Arch, Alpine
		"/etc/pki/tls/certs/ca-bundle.crt",   // Red Hat
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
		"/etc/ssl/ca-bundle.pem", // SUSE
		"/etc/ssl/cert.pem",      // macOS
	} {
		if b.AddPath(path) == nil {
			return
		}
	}
}

// AddPath adds the certificates in a file, or in the files of a directory.
func (b *Bundle) AddPath(path string) error {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		text, err := smallfile.Read(path)
		b.Add(text)
		return err
	}
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		text, _ := smallfile.Read(filepath.Join(path, entry.Name())) // such folders also hold other things
		b.Add(text)
	}
	return err
}

// Add adds the certificates in PEM text. It leaves out all else, such as a private key.
func (b *Bundle) Add(text []byte) {
	if b.has == nil {
		b.has = map[string]bool{}
	}
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" && !b.has[string(block.Bytes)] {
			b.has[string(block.Bytes)] = true
			b.text = append(b.text, pem.EncodeToMemory(block)...)
		}
	}
}

// Pool returns the certificates together with those by which this process verifies servers.
func (b *Bundle) Pool() *x509.CertPool {
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool()
	}
	pool.AppendCertsFromPEM(b.text)
	return pool
}

// WriteTemp writes the certificates to a new temporary file, which the caller removes. All users may read it, because a child may
// change its user.
func (b *Bundle) WriteTemp() (path string, err error) {
	f, err := os.CreateTemp("", "proxyfleet-ca-*.pem")
	if err != nil {
		return "", err
	}
	_, err = f.Write(b.text)
	if err := errors.Join(err, f.Chmod(0o644), f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return filepath.Abs(f.Name())
}
