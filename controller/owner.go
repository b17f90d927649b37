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
	Source      string            `json:"source,omitempty"` // unless it stands for a pool or a ProxySource
	Annotations map[string]string `json:"annotations,omitempty"`
	// Owner is the source otherwise. It outlasts the owner reference, which backup tools drop. It counts only on the object that has
	// the name Member, so that a copy is not adopted.
	Owner  string `json:"owner,omitempty"`
	Member string `json:"member,omitempty"`
}

func declaredBy(source, member string, annotations map[string]string) declared {
	if _, name := ownerOf(source); name != "" {
		return declared{Annotations: annotations, Owner: source, Member: member}
	}
	return declared{Source: source, Annotations: annotations}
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

// referencedOwner returns the source that the owner reference stands for, or "".
func (o *object) referencedOwner() string {
	if ref := metav1.GetControllerOfNoCopy(o); ref != nil && ref.APIVersion == v1alpha1.Group+"/"+v1alpha1.Version {
		for _, k := range ownerKinds() {
			if k.kind == ref.Kind {
				return k.prefix + ref.Name
			}
		}
	}
	return ""
}

// markedOwner returns the source that the annotation names as the owner, or "".
func (o *object) markedOwner() string {
	if _, name := ownerOf(o.declared.Owner); name == "" || o.declared.Member != o.Name {
		return ""
	}
	return o.declared.Owner
}

// ownerSource returns the source that stands for the object's pool or ProxySource, whether that exists or not, or "".
func (o *object) ownerSource() string {
	if metav1.GetControllerOfNoCopy(o) != nil {
		return o.referencedOwner()
	}
	return o.markedOwner()
}

// sourceOf returns the source that an object belongs to. Without an owner reference, it belongs only to an owner that exists and is
// not being deleted. A deletion with --cascade=orphan thus leaves it alone, even before the reference is removed.
func (s *Store) sourceOf(o *object) string {
	source := o.ownerSource()
	k, name := ownerOf(source)
	if name == "" {
		return o.declared.Source
	}
	owners := s.pools
	if k.kind == s.lists.kind {
		owners = s.lists
	}
	w := owners.cached(proxy.Key{Namespace: o.Namespace, Name: name})
	if w != nil && w.orphans() || o.referencedOwner() == "" && (w == nil || w.DeletionTimestamp != nil) {
		return ""
	}
	return source
}

// readOwner asks the API server for an owner: a cluster deletes an object whose owner's UID is outdated.
func (s *Store) readOwner(ctx context.Context, namespace, source string) (*wire, error) {
	k, name := ownerOf(source)
	ctx, cancel := context.WithTimeout(ctx, s.cfg.Timeout)
	defer cancel()
	owner := &wire{}
	text, err := s.proxies.Get().Namespace(namespace).Resource(k.resource).Name(name).Do(ctx).Raw()
	if err == nil {
		err = json.Unmarshal(text, owner)
	}
	if err != nil {
		return nil, fmt.Errorf("its owner, %s %s: %w", k.kind, name, err)
	}
	return owner, nil
}

// reference returns the owner reference of the members of w.
func (w *wire) reference() metav1.OwnerReference {
	return metav1.OwnerReference{APIVersion: w.APIVersion, Kind: w.Kind, Name: w.Name, UID: w.UID, Controller: new(true)}
}
