// Package engine parses the URL of a Valkey or Redis engine, and connects to it.
package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/proxyfleet/fleet/secret"
)

const (
	defaultTerm = 3 * time.Second
	minTerm     = 100 * time.Millisecond
	maxTerm     = 10 * time.Minute
	maxName     = 128
	nameLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_."
)

// Address names one lease store in an engine, and has the settings of the connection.
type Address struct {
	// Term is how long a writer holds the log after its last write.
	Term time.Duration
	// Replicas is how many replicas must confirm a write.
	Replicas int

	scheme, name string
	hosts        []string
	masterSet    string
	db           int
	nodes        atomic.Pointer[[]string] // of a cluster, as last seen

	user, sentinelUser                 string
	password                           secret.Text
	passwordFile, sentinelPasswordFile string
	caFile, certFile, keyFile          string
}

// Parse returns the address of a URL, or all its problems. No error quotes the URL, because it might hold a password.
func Parse(rawURL string, password secret.Text) (*Address, error) {
	u, err := url.Parse(rawURL)
	if err != nil || u.Fragment != "" || !slices.Contains([]string{"valkey", "valkeys", "redis", "rediss"}, u.Scheme) {
		return nil, errors.New("the URL must have the form valkey://[USER@]HOST[:PORT]/NAME, with the scheme valkey, valkeys, redis or rediss")
	}
	a := &Address{Term: defaultTerm, scheme: u.Scheme, name: strings.TrimPrefix(u.Path, "/"), user: u.User.Username(), password: password}
	problems := []error{a.addHost(u.Host), a.setOptions(u.RawQuery)}
	refuse := func(wrong bool, problem string) {
		if wrong {
			problems = append(problems, errors.New(problem))
		}
	}
	_, hasPassword := u.User.Password()
	refuse(hasPassword, "the URL must not hold a password: put it into a file, and name that by the option password_file")
	refuse(!validName(a.name), "the URL must end with /NAME: 1 to 128 letters, digits, '-', '_' or '.', and not a number; the option db selects a database")
	refuse((a.certFile == "") != (a.keyFile == ""), "the options cert_file and key_file go together")
	refuse(a.sentinelUser != "" && a.masterSet == "", "the option sentinel_user needs the option master_set")
	refuse(!a.usesTLS() && a.caFile+a.certFile != "", "the options ca_file and cert_file need the scheme valkeys or rediss")
	return a, errors.Join(problems...)
}

// validName refuses numbers, because other clients read them as the database.
func validName(name string) bool {
	return len(name) <= maxName && strings.Trim(name, nameLetters) == "" && strings.Trim(name, "0123456789") != ""
}

func (a *Address) addHost(hostPort string) error {
	u := url.URL{Host: hostPort}
	port := cmp.Or(u.Port(), "6379")
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || u.Hostname() == "" || strings.Contains(hostPort, ",") {
		return errors.New("an address must be one HOST or HOST:PORT; the option addr adds another")
	}
	a.hosts = append(a.hosts, net.JoinHostPort(u.Hostname(), port))
	return nil
}

func (a *Address) setOptions(rawQuery string) error {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return errors.New("the options must have the form ?NAME=VALUE&NAME=VALUE")
	}
	setters := map[string]func(string) error{
		"addr": a.addHost, "master_set": text(&a.masterSet), "db": count(&a.db), "replicas": count(&a.Replicas), "term": a.setTerm,
		"password_file": text(&a.passwordFile), "sentinel_user": text(&a.sentinelUser), "sentinel_password_file": text(&a.sentinelPasswordFile),
		"ca_file": text(&a.caFile), "cert_file": text(&a.certFile), "key_file": text(&a.keyFile),
	}
	var problems []error
	for _, name := range slices.Sorted(maps.Keys(query)) {
		set, known := setters[name]
		if !known {
			problems = append(problems, fmt.Errorf("option %q is not one of %s", name, strings.Join(slices.Sorted(maps.Keys(setters)), ", ")))
			continue
		}
		for _, value := range query[name] {
			if err := set(value); err != nil {
				problems = append(problems, fmt.Errorf("option %s: %w", name, err))
			}
		}
	}
	return errors.Join(problems...)
}

func text(field *string) func(string) error {
	return func(value string) error {
		*field = value
		if value == "" {
			return errors.New("must not be empty")
		}
		return nil
	}
}

func count(field *int) func(string) error {
	return func(value string) (err error) {
		*field, err = strconv.Atoi(value)
		if err != nil || *field < 0 {
			return errors.New("must be a whole number, 0 or more")
		}
		return nil
	}
}

func (a *Address) setTerm(value string) (err error) {
	a.Term, err = time.ParseDuration(value)
	if err != nil || a.Term < minTerm || a.Term > maxTerm {
		return fmt.Errorf("must be a duration from %v to %v", minTerm, maxTerm)
	}
	return nil
}

func (a *Address) usesTLS() bool { return a.scheme == "valkeys" || a.scheme == "rediss" }

// Key returns the name of a key or channel. All have the same hash tag, so that a cluster keeps them on one node.
func (a *Address) Key(suffix string) string { return "{" + a.name + "}:" + suffix }

// Timeout bounds one call. It leaves a writer the time to reconnect within its term.
func (a *Address) Timeout() time.Duration { return a.Term / 2 }

// Retry is the time between two attempts.
func (a *Address) Retry() time.Duration { return min(a.Term/10, 100*time.Millisecond) }

// String returns the URL without user and options.
func (a *Address) String() string { return a.scheme + "://" + a.hosts[0] + "/" + a.name }
