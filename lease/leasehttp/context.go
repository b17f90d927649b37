package leasehttp

import (
	"context"
	"maps"
	"net/http"
)

type (
	sessionKey  struct{}
	selectorKey struct{}
)

// WithSession returns a context whose requests, and their redirects, belong to a sticky session. It takes precedence over
// [Config.Session]. An empty name is no session.
func WithSession(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, sessionKey{}, name)
}

// WithSelector returns a context whose requests, and their redirects, use only proxies with some attributes. These are added to
// those of [Config.Selector] and of ctx, and replace the ones with the same key.
func WithSelector(ctx context.Context, selector map[string]string) context.Context {
	outer, _ := ctx.Value(selectorKey{}).(map[string]string)
	return context.WithValue(ctx, selectorKey{}, merged(outer, selector))
}

func (c *Config) sessionOf(r *http.Request) string {
	name, set := r.Context().Value(sessionKey{}).(string)
	if set || c.Session == nil {
		return name
	}
	return c.Session(r)
}

func (c *Config) selectorOf(r *http.Request) map[string]string {
	if own, set := r.Context().Value(selectorKey{}).(map[string]string); set {
		return merged(c.Selector, own)
	}
	return c.Selector
}

func merged(outer, inner map[string]string) map[string]string {
	all := make(map[string]string, len(outer)+len(inner))
	maps.Copy(all, outer)
	maps.Copy(all, inner)
	return all
}
