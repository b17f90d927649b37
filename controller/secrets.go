package controller

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/proxyfleet/fleet/proxy"
	"github.com/proxyfleet/fleet/secret"
)

// sealed is a Secret as it is kept: what it holds does not print.
type sealed struct {
	metav1.ObjectMeta
	proxy.Secret
}

// seal makes a sealed Secret of one that came from the API server.
func seal(item runtime.Object) any {
	s := item.(*corev1.Secret)
	c := &sealed{Secret: proxy.Secret{Labels: s.Labels, Data: make(map[string]secret.Text, len(s.Data))}}
	c.Name, c.Namespace, c.UID, c.ResourceVersion = s.Name, s.Namespace, s.UID, s.ResourceVersion
	for k, v := range s.Data {
		c.Data[k] = secret.New(string(v))
	}
	return c
}

// secrets are the labelled Secrets of the cluster. A selector has no "or", so each label has a cache of its own.
type secrets []*source

// Get returns the newest that any of the caches has.
func (s secrets) Get(_ context.Context, namespace, name string) (proxy.Secret, error) {
	var newest *sealed
	for _, source := range s {
		item, there, err := source.cache.GetByKey(namespace + "/" + name)
		if err != nil || !there {
			continue
		}
		if c := item.(*sealed); newest == nil || reached(c.ResourceVersion, newest.ResourceVersion) {
			newest = c
		}
	}
	if newest == nil {
		return proxy.Secret{}, fmt.Errorf("%s/%s: %w", namespace, name, proxy.ErrSecretNotFound)
	}
	return newest.Secret, nil
}

// Watch only waits: the store follows the caches for all of its watches together.
func (s secrets) Watch(ctx context.Context, _ func(namespace, name string)) error {
	<-ctx.Done()
	return nil
}
