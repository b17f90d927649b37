package controller

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/api/v1alpha1"
	"github.com/proxyfleet/fleet/proxy"
)

// declaredAnnotation holds a [declared] as JSON. Records do not have the annotation.
const declaredAnnotation = "crawl.example.com/declared"

// declared is what an object keeps of its last declaration.
type declared struct {
	Source      string            `json:"source,omitempty"` // unless an owner reference names it
	Annotations map[string]string `json:"annotations,omitempty"`
}

func declaredBy(source string, d proxy.Declaration) declared {
	if _, name := ownerOf(source); name != "" {
		source = ""
	}
	return declared{source, d.Annotations}
}

func (d declared) String() string {
	text, _ := json.Marshal(d) // strings always marshal
	return string(text)
}

// ownerKind is a kind of object that declares proxies, as the source prefix+NAME.
type ownerKind struct{ prefix, kind, resource string }

func ownerKinds() []ownerKind {
	return []ownerKind{
		{"pool/", "ProxyPool", "proxypools"},
		{"source/", "ProxySource", "proxysources"},
	}
}

// ownerOf returns the object that a source stands for. The name is empty if there is none.
func ownerOf(source string) (_ ownerKind, name string) {
	for _, k := range ownerKinds() {
		if name, ok := strings.CutPrefix(source, k.prefix); ok {
			return k, name
		}
	}
	return ownerKind{}, ""
}

// source returns the source that the object belongs to.
func (o *object) source() string {
	if ref := metav1.GetControllerOfNoCopy(o); ref != nil && ref.APIVersion == v1alpha1.Group+"/"+v1alpha1.Version {
		for _, k := range ownerKinds() {
			if k.kind == ref.Kind {
				return k.prefix + ref.Name
			}
		}
	}
	return o.declared.Source
}

// ownerReferences returns those of a new object. It asks the API server: a cluster deletes an object whose owner's UID is outdated.
func (s *Store) ownerReferences(ctx context.Context, namespace, source string) ([]metav1.OwnerReference, error) {
	k, name := ownerOf(source)
	if name == "" {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	var owner wire
	text, err := s.proxies.Get().Namespace(namespace).Resource(k.resource).Name(name).Do(ctx).Raw()
	if err == nil {
		err = json.Unmarshal(text, &owner)
	}
	if err != nil {
		return nil, fmt.Errorf("its owner, %s %s: %w", k.kind, name, err)
	}
	return []metav1.OwnerReference{{APIVersion: owner.APIVersion, Kind: k.kind, Name: name, UID: owner.UID, Controller: new(true)}}, nil
}
