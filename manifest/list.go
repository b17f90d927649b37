package manifest

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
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

// listEntry is a valid entry with its place.
type listEntry struct {
	proxylist.Entry
	at   place
	spec proxy.Spec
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
	passwords, shared := map[account]string{}, map[account]bool{}
	for _, e := range entries {
		if other, seen := passwords[e.account()]; seen && other != e.Password {
			shared[e.account()] = true
		}
		passwords[e.account()] = e.Password
	}
	b.listLabels = map[string]string{proxy.CredentialsLabel: "true"}
	b.listAnnotations = map[string]string{proxy.ListedAnnotation: "true"}
	for _, e := range entries {
		b.addEntry(proxy.Key{Namespace: "default", Name: e.name(shared[e.account()])}, e)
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
		at := place{file: f.path, line: e.Line}
		spec := proxy.Spec{Mode: proxy.External, Endpoint: new(e.Endpoint), Attributes: e.Attributes, HealthCheck: settings.HealthCheck}
		if err = cmp.Or(err, proxy.Validate(spec)); err != nil {
			b.warnings.add(at, fmt.Errorf("skipped: %w", err))
			firstErr = cmp.Or(firstErr, fmt.Errorf("line %d: %w", e.Line, err))
			list.lastUnreadable = e.Line
			continue
		}
		entries = append(entries, &listEntry{e, at, spec})
	}
	if len(entries) == 0 {
		b.problems.add(place{file: f.path}, errors.New("holds no proxy: write one on each line, such as host:port:user:pass"), firstErr)
	}
	return entries
}

// name returns a name such as 192-0-2-7-8080-k3jd82mqpa. Leases and cooldowns are stored under it, so its derivation must
// not change.
func (e *listEntry) name(withPassword bool) string {
	id := fmt.Appendf(nil, "%s\n%s\n%d\n%s", e.Endpoint.Scheme, e.Endpoint.Host, e.Endpoint.Port, e.Username)
	if withPassword {
		id = fmt.Appendf(id, "\n%s", e.Password)
	}
	sum := sha256.Sum256(id)
	host := strings.ToLower(e.Endpoint.Host[:min(len(e.Endpoint.Host), 40)])
	parts := strings.FieldsFunc(host, func(r rune) bool { return strings.ContainsRune("-_.:%", r) })
	return strings.Join(append(parts, fmt.Sprintf("%d-%.10s", e.Endpoint.Port, strings.ToLower(base32.StdEncoding.EncodeToString(sum[:])))), "-")
}

// addEntry adds a proxy, and a Secret of the same name if it has credentials.
func (b *builder) addEntry(k proxy.Key, e *listEntry) {
	if other, twice := b.set.places[k]; twice {
		b.warnings.add(e.at, fmt.Errorf("skipped: repeats %v", other))
		return
	}
	if e.Username != "" || e.Password != "" {
		b.claim(place{file: e.at.file, line: e.at.line, subject: "Secret " + k.String()})
		e.spec.Credentials = &proxy.Credentials{SecretRef: proxy.CredentialsRef{Name: k.Name}}
		b.set.Secrets[k] = proxy.Secret{
			Labels: b.listLabels,
			Data:   map[string]secret.Text{"username": secret.New(e.Username), "password": secret.New(e.Password)},
		}
	}
	b.set.Proxies[k] = proxy.Declaration{Spec: e.spec, Annotations: b.listAnnotations}
	b.set.places[k] = e.at
}
