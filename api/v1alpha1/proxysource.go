package v1alpha1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/listsource"
	"github.com/proxyfleet/fleet/proxy"
)

// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=proxysources,singular=proxysource,shortName=pxs,categories=proxyfleet
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="metadata.name: must be 1 to 63 lower-case letters, digits or '-', beginning and ending with a letter or digit"
// +kubebuilder:printcolumn:name=Entries,type=integer,JSONPath=`.status.entries`
// +kubebuilder:printcolumn:name=Ready,type=integer,JSONPath=`.status.ready`
// +kubebuilder:printcolumn:name=Leaving,type=integer,JSONPath=`.status.leaving`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name=Problem,type=string,JSONPath=`.status.problem`

// ProxySource declares an External proxy for each entry of a list in a Secret, and owns their Proxy objects.
type ProxySource struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec ProxySourceSpec `json:"spec"`
	// Status is what the fleet knows of the source.
	//
	// +kubebuilder:default={observedGeneration: 0, entries: 0, ready: 0, leaving: 0}
	// +optional
	Status listsource.Status `json:"status,omitzero"`
}

// +kubebuilder:object:generate=false

// ProxySourceSpec has no file and no URL: they would let the author of an object read the files and the network of the fleet.
type ProxySourceSpec struct {
	// SecretRef holds a list of at most 2,000 entries. The Secret is labelled crawl.example.com/credentials: "true".
	SecretRef proxy.SecretKeyRef `json:"secretRef"`
	// Scheme applies to entries without a scheme. Defaults to http.
	Scheme proxy.Scheme `json:"scheme,omitempty"`
	// Template applies to each entry.
	//
	// +optional
	Template listsource.Template `json:"template,omitzero"`
	// AllowDelete is by how many entries the list may shrink even if it loses more than half. Defaults to 0.
	//
	// +kubebuilder:validation:Minimum=0
	AllowDelete int32 `json:"allowDelete,omitempty"`
}

// DeepCopyInto writes a copy that shares nothing with p.
func (p *ProxySource) DeepCopyInto(out *ProxySource) {
	*out = *p
	p.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	shared := proxy.Spec{Attributes: p.Spec.Template.Attributes, HealthCheck: p.Spec.Template.HealthCheck, Credentials: p.Spec.Template.Credentials}.Clone()
	out.Spec.Template.Attributes, out.Spec.Template.HealthCheck, out.Spec.Template.Credentials = shared.Attributes, shared.HealthCheck, shared.Credentials
	out.Status.Warnings, out.Status.Conditions = slices.Clone(p.Status.Warnings), slices.Clone(p.Status.Conditions)
}

// +kubebuilder:object:root=true

// ProxySourceList is a list of sources.
type ProxySourceList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []ProxySource `json:"items"`
}
