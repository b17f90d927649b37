package v1alpha1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/proxyfleet/fleet/proxy"
)

// The conditions that summarize the status of a Proxy, a ProxyPool or a ProxySource for kubectl wait and for tools that follow kstatus.
const (
	// Ready is True for a Proxy in the phase Ready. Otherwise its reason and message name the cause.
	Ready proxy.ConditionType = "Ready"
	// Reconciling is True while the fleet works towards the spec, and otherwise absent.
	Reconciling proxy.ConditionType = "Reconciling"
	// Stalled is True while the spec cannot be fulfilled without an operator, and otherwise absent.
	Stalled proxy.ConditionType = "Stalled"
)

// The columns are those of kubectl get. The name becomes a label of metrics and instances, which limits its length.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:path=proxies,singular=proxy,shortName=pxy,categories=proxyfleet
// +kubebuilder:selectablefield:JSONPath=`.spec.provider`
// +kubebuilder:selectablefield:JSONPath=`.status.phase`
// +kubebuilder:validation:XValidation:rule="size(self.metadata.name) <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')",message="metadata.name: must be 1 to 63 lower-case letters, digits or '-', beginning and ending with a letter or digit"
// +kubebuilder:printcolumn:name=Phase,type=string,JSONPath=`.status.phase`
// +kubebuilder:printcolumn:name=Provider,type=string,JSONPath=`.spec.provider`
// +kubebuilder:printcolumn:name=IP,type=string,JSONPath=`.status.instance.host`
// +kubebuilder:printcolumn:name=Latency,type=integer,JSONPath=`.status.latencyMillis`,description="In milliseconds, of the last probe that was reported."
// +kubebuilder:printcolumn:name=Healthy,type=string,JSONPath=`.status.conditions[?(@.type=="Healthy")].status`
// +kubebuilder:printcolumn:name="Last Check",type=date,JSONPath=`.status.lastHealthCheckTime`,description="Age of the last reported probe. A running fleet reports one about every 10 minutes."
// +kubebuilder:printcolumn:name=Age,type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name=Exit,type=string,priority=1,JSONPath=`.status.exit.address`,description="The address that sites see."
// +kubebuilder:printcolumn:name=Message,type=string,priority=1,JSONPath=`.status.conditions[?(@.type=="Ready")].message`,description="Why the proxy is not Ready, or not as declared."

// Proxy is one forward proxy of a fleet.
type Proxy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec proxy.Spec `json:"spec"`
	// Status is what the fleet knows of the proxy. Without its default, GitOps tools would count a new Proxy as ready.
	//
	// +kubebuilder:default={observedGeneration: 0}
	Status proxy.Status `json:"status,omitzero"`
}

// DeepCopyInto writes a copy that shares nothing with p.
func (p *Proxy) DeepCopyInto(out *Proxy) {
	*out = *p
	p.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	out.Spec = p.Spec.Clone()
	out.Status = p.Status.Clone()
}

// +kubebuilder:object:root=true

// ProxyList is a list of proxies.
type ProxyList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Proxy `json:"items"`
}
