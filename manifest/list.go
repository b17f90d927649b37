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
	// MaxLeases is how many leases of an entry may be open at once, unless its column "max leases" has a value. Defaults to 100.
	MaxLeases int32
	// Rotating marks each entry as a rotating proxy, unless its column "rotating" says otherwise.
	Rotating bool
}

// listedMaxLeases is higher than the default of a document, because each connection to the gateway takes a lease.
const listedMaxLeases = 100

// listEntry is a line with a valid entry.
type listEntry struct {
	*proxylist.Entry // nil while the line is known and has not been parsed
	knownEntry
	line proxylist.Line
	list *listText
}

func (e *listEntry) place() place { return place{file: e.list.path, line: e.line.Number} }

func (e *listEntry) key() proxy.Key { return proxy.Key{Namespace: "default", Name: e.name} }

func (l *Lists) spec(e *proxylist.Entry) proxy.Spec {
	return proxy.Spec{
		Mode: proxy.External, Endpoint: new(e.Endpoint), Attributes: e.Attributes, HealthCheck: l.HealthCheck,
		MaxLeases: cmp.Or(e.MaxLeases, l.MaxLeases, listedMaxLeases), Rotating: *cmp.Or(e.Rotating, &l.Rotating),
	}
}

// parse parses and validates the line of e, and names it regardless of its password.
func (l *Lists) parse(e *listEntry) error {
	entry, err := e.line.Entry(l.Scheme)
	if err != nil {
		return err
	}
	e.Entry = &entry
	e.knownEntry = knownEntry{name: e.deriveName(false), hasCredentials: e.Username != "" || e.Password != ""}
	return proxy.Validate(l.spec(e.Entry))
}

// addLists adds the entries of all lists.
func (b *builder) addLists(files []file, settings *Lists) {
	entries := make([]*listEntry, 0, len(b.base.entries))
	for _, f := range files {
		entries = b.appendEntries(entries, f, settings)
	}
	b.listLabels = map[string]string{proxy.CredentialsLabel: "true"}
	b.listAnnotations = map[string]string{proxy.ListedAnnotation: "true"}
	first := b.separateByPassword(entries, settings)
	for _, e := range entries {
		other, twice := b.set.places[e.key()]
		if !twice && first[e.name] != e {
			other, twice = first[e.name].place(), true
		}
		if twice {
			b.warnings.add(e.place(), fmt.Errorf("skipped: repeats %v", other))
		} else {
			b.addEntry(e, settings)
		}
	}
}

func (b *builder) appendEntries(entries []*listEntry, f file, settings *Lists) []*listEntry {
	text, err := f.text()
	if err != nil {
		b.problems.add(place{file: f.path}, err)
		return entries
	}
	list, before := &listText{path: f.path, text: string(text)}, len(entries)
	b.set.lists[f.path] = list
	var firstErr error
	for line := range proxylist.Lines(list.text) {
		e := &listEntry{line: line, list: list}
		if known, ok := b.base.entries[e.fingerprint()]; ok && !known.byPassword {
			e.knownEntry = known
		} else if err := settings.parse(e); err != nil {
			b.warnings.add(e.place(), fmt.Errorf("skipped: %w", err))
			firstErr = cmp.Or(firstErr, fmt.Errorf("line %d: %w", line.Number, err))
			list.lastUnreadable = line.Number
			continue
		}
		entries = append(entries, e)
	}
	if len(entries) == before {
		b.problems.add(place{file: f.path}, errors.New("holds no proxy: write one on each line, such as host:port:user:pass"), firstErr)
	}
	return entries
}

// ensureParsed parses a known line whose fields are needed after all, and reports whether e has them.
func (b *builder) ensureParsed(e *listEntry, settings *Lists) bool {
	if e.Entry == nil {
		b.problems.add(e.place(), settings.parse(e))
	}
	return e.Entry != nil
}

// separateByPassword renames the entries that differ only in their passwords, because some vendors select the exit address by a
// part of the password. It returns the first entry with each name.
func (b *builder) separateByPassword(entries []*listEntry, settings *Lists) (first map[string]*listEntry) {
	first, shared := make(map[string]*listEntry, len(entries)), map[string]bool{}
	for _, e := range entries {
		if other := first[e.name]; other == nil {
			first[e.name] = e
		} else if b.ensureParsed(other, settings) && b.ensureParsed(e, settings) && other.Password != e.Password {
			shared[e.name] = true
		}
	}
	for _, e := range entries {
		if shared[e.name] && e.Entry != nil {
			e.name, e.byPassword = e.deriveName(true), true
			first[e.name] = cmp.Or(first[e.name], e)
		}
	}
	return first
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
func (b *builder) addEntry(e *listEntry, settings *Lists) {
	k := e.key()
	if _, taken := b.set.Secrets[k]; taken && e.hasCredentials {
		b.claim(place{file: e.list.path, line: e.line.Number, subject: "Secret " + k.String()}) // reports the conflict
	}
	if b.skipEntry(e) || !b.ensureParsed(e, settings) {
		return
	}
	spec := settings.spec(e.Entry)
	spec.Endpoint.Host = strings.Clone(e.Endpoint.Host)
	if e.hasCredentials {
		spec.Credentials = &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: k.Name}}
		b.set.Secrets[k] = login{secret.New(strings.Clone(e.Username)), secret.New(strings.Clone(e.Password))}.secret(b.listLabels)
	}
	b.set.Proxies[k] = proxy.Declaration{Spec: spec, Annotations: b.listAnnotations}
	b.set.places[k] = e.place()
}
