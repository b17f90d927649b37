package listsource

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"time"

	"github.com/proxyfleet/fleet/internal/listformat"
	"github.com/proxyfleet/fleet/internal/textfile"
	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

var errNotModified = errors.New("not modified")

// origin is a valid spec with the values that it refers to.
type origin struct {
	Spec
	url, header, text secret.Text
}

// validators show that a list has not changed.
type validators struct {
	etag, modified string
	digest         string
}

func resolve(ctx context.Context, store Store, namespace string, s Spec) (*origin, error) {
	o, problems := &origin{Spec: s, url: secret.New(s.URL)}, []error{Validate(s)}
	get := func(ref *proxy.SecretKeyRef, to *secret.Text) {
		if ref == nil {
			return
		}
		found, err := store.Get(ctx, namespace, ref.Name)
		if *to = found.Data[ref.Key]; err != nil || found.Labels[proxy.CredentialsLabel] != "true" {
			problems = append(problems, fmt.Errorf("no Secret %s/%s that is labelled %s: \"true\"", namespace, ref.Name, proxy.CredentialsLabel))
		} else if to.IsZero() {
			problems = append(problems, fmt.Errorf("the Secret %s/%s has nothing under the key %q", namespace, ref.Name, ref.Key))
		}
	}
	get(s.URLFrom, &o.url)
	get(s.SecretRef, &o.text)
	if s.Header != nil {
		get(&s.Header.SecretRef, &o.header)
	}
	return o, errors.Join(problems...)
}

// read returns what the origin holds now. With errNotModified, the content is nil unless it was transferred again.
func (o *origin) read(ctx context.Context, known validators) (c *content, err error) {
	c = &content{Pages: [][]byte{[]byte(o.text.Reveal())}}
	if o.File != "" {
		if c.Pages[0], err = textfile.Read(o.File, listformat.MaxSize); err != nil {
			return nil, fmt.Errorf("%s %w", o.File, err)
		}
	} else if o.downloads() {
		if c, err = newDownload(o.url.Reveal(), o.Header, o.header.Reveal()).all(ctx, known, o.MaxEntries); err != nil {
			return nil, err
		}
	}
	h := sha256.New()
	for _, page := range c.Pages {
		h.Write(page)
	}
	if c.Time, c.validators.digest = time.Now(), string(h.Sum(nil)); c.validators.digest == known.digest {
		return c, errNotModified
	}
	if c.Place, c.Downloaded = o.place(parseURL(o.url.Reveal())), o.downloads(); c.Downloaded {
		err = c.resolveHosts(ctx, o.MaxEntries)
	}
	return c, err
}

// place returns a hash of where the list is. It leaves out the login and the query of its URL u, if any, which change with the key.
func (s *Spec) place(u *url.URL) string {
	where := "file " + s.File
	if u != nil {
		where = "url " + u.Host + u.Path
	} else if r := s.SecretRef; r != nil {
		where = "secret " + r.Name + "/" + r.Key
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(where)))
}
