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

// listEntry is a valid entry with its file and its name.
type listEntry struct {
	proxylist.Entry
	file, name string
}

func (e *listEntry) place() place { return place{file: e.file, line: e.Line} }

func (e *listEntry) hasCredentials() bool { return e.Username != "" || e.Password != "" }

func (l *Lists) spec(endpoint *proxy.Endpoint, attributes map[string]string) proxy.Spec {
	return proxy.Spec{Mode: proxy.External, Endpoint: endpoint, Attributes: attributes, HealthCheck: l.HealthCheck}
}

// addLists adds the entries of all lists.
func (b *builder) addLists(files []file, settings Lists) {
	var entries []*listEntry
	for _, f := range files {
		entries = append(entries, b.parseList(f, settings)...)
	}
	b.listLabels = map[string]string{proxy.CredentialsLabel: "true"}
	b.listAnnotations = map[string]string{proxy.ListedAnnotation: "true"}
	first := nameEntries(entries)
	for _, e := range entries {
		k := proxy.Key{Namespace: "default", Name: e.name}
		other, twice := b.set.places[k]
		if !twice && first[e.name] != e {
			other, twice = first[e.name].place(), true
		}
		if twice {
			b.warnings.add(e.place(), fmt.Errorf("skipped: repeats %v", other))
		} else {
			b.addEntry(k, e, &settings)
		}
	}
}

// nameEntries names the entries, and returns the first with each name. Entries that differ only in their passwords are separate
// proxies, because some vendors select the exit address by a part of the password.
func nameEntries(entries []*listEntry) (first map[string]*listEntry) {
	first, shared := make(map[string]*listEntry, len(entries)), map[string]bool{}
	for _, e := range entries {
		e.name = e.deriveName(false)
		if other := first[e.name]; other == nil {
			first[e.name] = e
		} else if other.Password != e.Password {
			shared[e.name] = true
		}
	}
	for _, e := range entries {
		if shared[e.name] {
			e.name = e.deriveName(true)
			first[e.name] = cmp.Or(first[e.name], e)
		}
	}
	return first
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
		entry := &listEntry{Entry: e, file: f.path}
		if err = cmp.Or(err, proxy.Validate(settings.spec(&entry.Endpoint, e.Attributes))); err != nil {
			b.warnings.add(entry.place(), fmt.Errorf("skipped: %w", err))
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

// deriveName returns a name such as 192-0-2-7-8080-k3jd82mqpa. Leases and cooldowns are stored under it, so its derivation must
// not change.
func (e *listEntry) deriveName(withPassword bool) string {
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
	if _, taken := b.set.Secrets[k]; taken && e.hasCredentials() {
		b.claim(place{file: e.file, line: e.Line, subject: "Secret " + k.String()}) // reports the conflict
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
	b.set.places[k] = e.place()
}
