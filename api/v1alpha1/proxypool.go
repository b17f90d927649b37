package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/pool"
)

// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:resource:path=proxypools,singular=proxypool,shortName=pxp,categories=proxyfleet
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="metadata.name: must be 1 to 63 lower-case letters, digits or '-', beginning and ending with a letter or digit"
// +kubebuilder:printcolumn:name=Desired,type=integer,JSONPath=`.status.desired`
// +kubebuilder:printcolumn:name=Ready,type=integer,JSONPath=`.status.ready`
// +kubebuilder:printcolumn:name=Max,type=integer,JSONPath=`.spec.maxInstances`
// +kubebuilder:printcolumn:name=Limited,type=string,JSONPath=`.status.conditions[?(@.type=="Limited")].status`
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name=Next,type=string,priority=1,JSONPath=`.status.next`

// ProxyPool declares many Managed proxies, and owns their Proxy objects.
type ProxyPool struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec pool.Spec `json:"spec"`
	// Status is what the fleet knows of the pool. The object also has status.selector, for the scale subresource.
	//
	// +kubebuilder:pruning:PreserveUnknownFields
	// +kubebuilder:default={observedGeneration: 0}
	Status pool.Status `json:"status,omitzero"`
}

// DeepCopyInto writes a copy that shares nothing with p.
func (p *ProxyPool) DeepCopyInto(out *ProxyPool) {
	*out = *p
	p.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	out.Spec = p.Spec.Clone()
	out.Status = p.Status.Clone()
}

// +kubebuilder:object:root=true

// ProxyPoolList is a list of pools.
type ProxyPoolList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []ProxyPool `json:"items"`
}
