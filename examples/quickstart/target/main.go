// Command target is the web site that the quickstart crawls. It serves http and https while the command in its arguments runs. Below
// /shop/ it limits and bans addresses, and elsewhere it answers with the client's address.
//
//	target [flags] COMMAND [ARGUMENT...]
//
// Its certificate is made at the start; the CA of it is written to a file, for curl --cacert.
package main

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"time"
)

func main() {
	var o options
	flag.StringVar(&o.http, "http", "127.0.0.1:28480", "`address` for http")
	flag.StringVar(&o.https, "https", "127.0.0.1:28443", "`address` for https")
	flag.StringVar(&o.caFile, "ca-file", "target-ca.pem", "`file` that gets the certificate of the CA")
	flag.StringVar(&o.proxies, "proxies", "", "also serve a proxy at each of these comma-separated `addresses`")
	flag.StringVar(&o.log, "log", "", "`file` for the standard error of the command, which is printed if that fails")
	address := flag.String("try-address", "", "only report by the exit code whether this machine has an IP `address`")
	flag.Parse()
	if *address != "" {
		os.Exit(try(*address))
	}
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "target: say which command to run: target [flags] COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	code, err := serveDuring(o, flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "target:", err)
		code = 1
	}
	os.Exit(code)
}

// try returns 0 if a socket can have an address, and 1 otherwise.
func try(address string) int {
	socket, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
	if err != nil {
		fmt.Fprintln(os.Stderr, "target:", err)
		return 1
	}
	_ = socket.Close()
	return 0
}

type options struct{ http, https, caFile, proxies, log string }

// serveDuring serves while the command runs, and returns its exit code.
func serveDuring(o options, command []string) (int, error) {
	plain, err := net.Listen("tcp", o.http)
	if err != nil {
		return 0, err
	}
	secure, err := net.Listen("tcp", o.https)
	if err != nil {
		return 0, err
	}
	config, err := newTLSConfig(o.caFile) // after listening, so that a second process cannot overwrite the first one's file
	if err != nil {
		return 0, err
	}
	proxies := strings.FieldsFunc(o.proxies, func(r rune) bool { return r == ',' })
	failed, pages := make(chan error, 2+len(proxies)), site()
	for _, socket := range []net.Listener{plain, tls.NewListener(secure, config)} {
		server := &http.Server{Handler: pages, ReadHeaderTimeout: 10 * time.Second}
		defer server.Close()
		go func() { failed <- server.Serve(socket) }()
	}
	if len(proxies) > 0 {
		stop, err := serveProxies(proxies, []string{o.http, o.https}, failed)
		if err != nil {
			return 0, err
		}
		defer stop()
	}
	if o.log == "" {
		return run(command, os.Stderr, failed)
	}
	return runWithLog(command, o.log, failed)
}

// runWithLog is like run, but keeps the command's log off the screen unless the command fails.
func runWithLog(command []string, path string, failed <-chan error) (int, error) {
	log, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	defer log.Close()
	code, err := run(command, log, failed)
	if code != 0 {
		_, _ = io.Copy(os.Stderr, io.NewSectionReader(log, 0, math.MaxInt64))
	}
	return code, err
}

// run runs a command and returns its exit code. It forwards SIGTERM; the terminal sends interrupts to the command directly.
func run(command []string, stderr io.Writer, failed <-chan error) (int, error) {
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)
	ctx, end := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer end()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	select {
	case err := <-failed:
		end()
		return 0, errors.Join(err, <-ended)
	case err := <-ended:
		if cmd.ProcessState != nil {
			return cmd.ProcessState.ExitCode(), nil
		}
		return 0, err
	}
}

// site serves the pages.
func site() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, "You came from %s.\n", addressOf(r))
	})
	for _, name := range []string{"round-robin", "fleet"} { // one for each crawl of the demo
		s := new(shop)
		mux.Handle("GET /shop/"+name+"/", s)
		mux.HandleFunc("GET /shop/"+name+"/counts", s.serveCounts)
	}
	return mux
}
