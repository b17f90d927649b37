package command

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"

	"github.com/spf13/pflag"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/internal/authority"
	"github.com/proxyfleet/fleet/internal/destination"
	"github.com/proxyfleet/fleet/internal/smallfile"
)

// inspectFlags are the flags for the HTTPS requests that the gateway sends itself.
type inspectFlags struct {
	dashes            string // begins each name, with the prefix
	hosts             []string
	certFile, keyFile string
	siteCAFile        string
}

func (f *inspectFlags) addFlags(flags *pflag.FlagSet, prefix string) {
	f.dashes = "--" + prefix
	flags.StringArrayVar(&f.hosts, prefix+"inspect", nil,
		"`PATTERN` of hosts whose HTTPS the gateway decrypts, to see bans and pace each request: a host, *.example.com or *; may be repeated")
	flags.StringVar(&f.certFile, prefix+"inspect-cert-file", "", "`FILE` with the certificate of the CA for that (default: one generated beside the state file)")
	flags.StringVar(&f.keyFile, prefix+"inspect-key-file", "", "`FILE` with the key of that CA")
	flags.StringVar(&f.siteCAFile, prefix+"site-ca-file", "", "`FILE` with certificates by which the gateway verifies sites, besides those of the system")
}

// caPath returns the file of the generated CA, or "" for a process without a state file.
func (o *runOptions) caPath() string {
	if o.kubernetes || len(o.files)+len(o.lists) == 0 {
		return ""
	}
	return withoutExtension(o.statePath()) + ".ca.key"
}

func (f *inspectFlags) validate(hasGateway bool, caPath string) error {
	inspects, hasCA := len(f.hosts) > 0, f.certFile != ""
	switch _, err := destination.ParseHosts(f.dashes+"inspect", f.hosts); {
	case err != nil:
		return cli.Usagef("%v", err)
	case hasCA != (f.keyFile != ""), hasCA && !inspects:
		return cli.Usagef("%sinspect-cert-file and %[1]sinspect-key-file go together, and need %[1]sinspect PATTERN", f.dashes)
	case !hasGateway && (inspects || f.siteCAFile != ""):
		return cli.Usagef("the flags of the gateway need %slisten ADDRESS or %[1]sport", f.dashes)
	case inspects && !hasCA && caPath == "":
		return cli.Usagef("%sinspect needs %[1]sinspect-cert-file and %[1]sinspect-key-file: all gateways of a fleet must have the same CA", f.dashes)
	}
	return nil
}

// configure reads the files into a configuration. If the flags name no CA, it uses or creates the one at caPath.
func (f *inspectFlags) configure(c *gateway.Config, caPath string) (err error) {
	if f.siteCAFile != "" {
		if c.SiteRoots, err = systemRootsWith(f.siteCAFile); err != nil {
			return fmt.Errorf("%ssite-ca-file: %w", f.dashes, err)
		}
	}
	if c.Inspect = f.hosts; len(f.hosts) == 0 {
		return nil
	}
	certFile, keyFile := f.certFile, f.keyFile
	if certFile == "" {
		certFile, keyFile, err = caPath, caPath, authority.Create(caPath)
	}
	if err == nil {
		c.CA, err = readCA(certFile, keyFile)
	}
	if err != nil {
		return fmt.Errorf("%sinspect: the CA in %s: %w", f.dashes, certFile, err)
	}
	return nil
}

func readCA(certFile, keyFile string) (ca tls.Certificate, err error) {
	cert, certErr := smallfile.Read(certFile)
	key, keyErr := smallfile.Read(keyFile)
	if err := errors.Join(certErr, keyErr); err != nil {
		return ca, err
	}
	if ca, err = tls.X509KeyPair(cert, key); err == nil {
		_, err = authority.New(ca) // the gateway would refuse it only after the fleet has started
	}
	return ca, err
}

func systemRootsWith(file string) (*x509.CertPool, error) {
	text, err := smallfile.Read(file)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err == nil && !roots.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s has no certificate in PEM form", file)
	}
	return roots, err
}

// ca returns the certificate that the clients of a server, which may be nil, must trust. It is empty without inspection.
func (s *gatewayServer) ca() string {
	if s == nil {
		return ""
	}
	return authority.PEM(s.config.CA.Certificate...)
}
