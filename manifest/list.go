package manifest

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/proxyfleet/fleet/manifest/internal/proxylist"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// Lists are files with an existing proxy on each line, as host:port, host:port:user:pass, user:pass@host:port or
// scheme://user:pass@host:port, or as CSV with a header. Each entry becomes an External proxy in the namespace default.
// An unreadable line is a warning; a list without a readable line is an error.
type Lists struct {
	Files []string
	// Scheme is used for entries without one. Defaults to http.
	Scheme proxy.Scheme
	// HealthCheck is that of each entry. Its fields default to the fleet's.
	HealthCheck proxy.HealthCheck
}

// listEntry is a valid entry with its file.
type listEntry struct {
	proxylist.Entry
	file string
}

func (e *listEntry) hasCredentials() bool { return e.Username != "" || e.Password != "" }

func (l *Lists) spec(endpoint *proxy.Endpoint, attributes map[string]string) proxy.Spec {
	return proxy.Spec{Mode: proxy.External, Endpoint: endpoint, Attributes: attributes, HealthCheck: l.HealthCheck}
}

// account identifies an entry regardless of its position and password.
type account struct {
	endpoint proxy.Endpoint
	username string
}

func (e *listEntry) account() account { return account{e.Endpoint, e.Username} }

// addLists adds the entries of all lists. Entries that differ only in their passwords are separate proxies, because some
// vendors select the exit address by a part of the password.
func (b *builder) addLists(files []file, settings Lists) {
	var entries []*listEntry
	for _, f := range files {
		entries = append(entries, b.parseList(f, settings)...)
	}
	passwords, shared := make(map[account]string, len(entries)), map[account]bool{}
	for _, e := range entries {
		if other, seen := passwords[e.account()]; seen && other != e.Password {
			shared[e.account()] = true
		}
		passwords[e.account()] = e.Password
	}
	b.listLabels = map[string]string{proxy.CredentialsLabel: "true"}
	b.listAnnotations = map[string]string{proxy.ListedAnnotation: "true"}
	for _, e := range entries {
		b.addEntry(proxy.Key{Namespace: "default", Name: e.name(shared[e.account()])}, e, &settings)
	}
}

func (b *builder) parseList(f file, settings Lists) (entries []*listEntry) {
	text, err := f.text()
	if err != nil {
		b.problems.add(place{file: f.path}, err)
		return nil
	}
	list := &listText{text: string(text)}
	b.set.lists[f.path] = list
	var firstErr error
	for e, err := range proxylist.Parse(list.text, settings.Scheme) {
		entry := &listEntry{e, f.path}
		if err = cmp.Or(err, proxy.Validate(settings.spec(&entry.Endpoint, e.Attributes))); err != nil {
			b.warnings.add(place{file: f.path, line: e.Line}, fmt.Errorf("skipped: %w", err))
			firstErr = cmp.Or(firstErr, fmt.Errorf("line %d: %w", e.Line, err))
			list.lastUnreadable = e.Line
			continue
		}
		entries = append(entries, entry)
	}
	if len(entries) == 0 {
		b.problems.add(place{file: f.path}, errors.New("holds no proxy: write one on each line, such as host:port:user:pass"), firstErr)
	}
	return entries
}

// name returns a name such as 192-0-2-7-8080-k3jd82mqpa. Leases and cooldowns are stored under it, so its derivation must
// not change.
func (e *listEntry) name(withPassword bool) string {
	port := strconv.Itoa(int(e.Endpoint.Port))
	id := string(e.Endpoint.Scheme) + "\n" + e.Endpoint.Host + "\n" + port + "\n" + e.Username
	if withPassword {
		id += "\n" + e.Password
	}
	sum := sha256.Sum256([]byte(id))
	name := make([]byte, 0, 64)
	host := strings.ToLower(e.Endpoint.Host[:min(len(e.Endpoint.Host), 40)])
	for part := range strings.FieldsFuncSeq(host, func(r rune) bool { return strings.ContainsRune("-_.:%", r) }) {
		name = append(append(name, part...), '-')
	}
	return string(name) + port + "-" + strings.ToLower(base32.StdEncoding.EncodeToString(sum[:10])[:10])
}

// addEntry adds a proxy, and a Secret of the same name if it has credentials. It copies their strings, each of which would keep
// the whole text of the list in memory.
func (b *builder) addEntry(k proxy.Key, e *listEntry, settings *Lists) {
	at := place{file: e.file, line: e.Line}
	if other, twice := b.set.places[k]; twice {
		b.warnings.add(at, fmt.Errorf("skipped: repeats %v", other))
		return
	}
	b.set.places[k] = at
	if _, taken := b.set.Secrets[k]; taken && e.hasCredentials() {
		at.subject = "Secret " + k.String()
		b.claim(at) // reports the conflict
	}
	if b.skipEntry(k, e) {
		return
	}
	spec := settings.spec(new(e.Endpoint), e.Attributes)
	spec.Endpoint.Host = strings.Clone(e.Endpoint.Host)
	if e.hasCredentials() {
		spec.Credentials = &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: k.Name}}
		b.set.Secrets[k] = login{secret.New(strings.Clone(e.Username)), secret.New(strings.Clone(e.Password))}.secret(b.listLabels)
	}
	b.set.Proxies[k] = proxy.Declaration{Spec: spec, Annotations: b.listAnnotations}
}
