package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync/atomic"

	"github.com/proxyfleet/fleet/command/internal/cli"
	"github.com/proxyfleet/fleet/command/internal/serving"
	"github.com/proxyfleet/fleet/gateway"
	"github.com/proxyfleet/fleet/lease/leasehttp"
)

// filesPerGatewayClient is the share of the open-file limit for each client. A busy tunnel takes six files, and two more may be
// idle connections, so the gateway has half at most, beside the API's half.
const filesPerGatewayClient = 16

// gatewayServer is a gateway whose addresses are bound.
type gatewayServer struct {
	config   gateway.Config // the caller adds the store
	tls      bool
	closeLog func()
	running  atomic.Pointer[gateway.Gateway]

	caCertFile, caKeyFile string // empty if the CA is only in memory
}

// listenGateway binds the addresses of the gateway. It returns nil if the flags name none.
func listenGateway(o runOptions, a access, log *slog.Logger) (*gatewayServer, error) {
	f := o.gateway
	if !f.enabled() {
		return nil, nil
	}
	s := &gatewayServer{tls: o.certFile != "", closeLog: func() {}, config: gateway.Config{
		Tokens: a.tokens, Clients: a.clients, AskLogin: f.askLogin, LogURLs: f.logURLs,
		AllowedDestinations: f.allowed, Timeout: f.timeout, Drain: o.shutdownTimeout / 4, Logger: log,
		Reuse:          leasehttp.Reuse(f.reuse),
		MaxConnections: cmp.Or(f.maxConnections, min(gateway.DefaultMaxConnections, serving.ShareOfFiles(filesPerGatewayClient))),
	}}
	s.caCertFile, s.caKeyFile = o.caFiles()
	if f.listens() {
		if err := s.listenForLogins(o, a); err != nil {
			return nil, err
		}
	}
	for _, text := range f.ports {
		address, user, _ := parseGatewayPort(text)
		socket, err := serving.Socket(serving.Config{Address: address})
		if err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", f.name("port"), err), s.close())
		}
		s.config.Ports = append(s.config.Ports, gateway.Port{Listener: socket, User: user, AnyHost: true})
	}
	if err := errors.Join(f.inspect.configure(&s.config, o.defaultCA()), f.readDenied(&s.config), s.openAccessLog(f.accessLog)); err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

func (s *gatewayServer) listenForLogins(o runOptions, a access) error {
	flag, address := o.gateway.name("listen"), o.gateway.listen
	switch resolved, err := net.ResolveTCPAddr("tcp", address); {
	case err != nil:
		return cli.Usagef("%s %s: %v", flag, address, err)
	case s.config.Tokens == nil && s.config.Clients == nil && !resolved.IP.IsLoopback():
		return cli.Usagef("%s %s would be an open proxy for other machines: give a token by --token-file or %s", flag, address, cli.TokenVariable)
	}
	socket, err := serving.Socket(serving.Config{Address: address, CertFile: o.certFile, KeyFile: o.keyFile, Private: a.private, Logger: s.config.Logger})
	if err != nil {
		return fmt.Errorf("gateway: %w (%s takes another address, or off)", err, flag)
	}
	s.config.Ports = append(s.config.Ports, gateway.Port{Listener: socket})
	return nil
}

// announce logs the addresses.
func (s *gatewayServer) announce() {
	if hosts := s.config.Inspect; len(hosts) > 0 {
		s.config.Logger.Info(`the gateway inspects HTTPS: clients must trust the certificate that "proxyfleet ca" prints`, "hosts", hosts)
	}
	for _, p := range s.config.Ports {
		scheme, address, log := "http://", p.Listener.Addr(), s.config.Logger
		if p.User != "" {
			log = log.With("user", p.User)
		} else if s.tls {
			scheme = "https://"
		}
		log.Info("serving the gateway", "url", scheme+address.String())
		if a, ok := address.(*net.TCPAddr); ok && p.User != "" && !a.IP.IsLoopback() {
			log.Warn("this port of the gateway needs no token: any client that reaches it may use the proxies", "address", a.String())
		}
	}
}

// run serves until ctx ends, and then drains the clients.
func (s *gatewayServer) run(ctx context.Context) error {
	g, err := gateway.New(s.config)
	if err != nil {
		return errors.Join(err, s.close())
	}
	defer s.closeLog()
	s.running.Store(g)
	return g.Run(ctx)
}

// close closes the listeners of a server that will not run.
func (s *gatewayServer) close() (err error) {
	s.closeLog()
	for _, p := range s.config.Ports {
		err = errors.Join(err, p.Listener.Close())
	}
	return err
}
