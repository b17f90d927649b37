// Package kubeclient gives tests typed clients for the Kubernetes objects that they use. The generated clients of client-go link all
// API groups, which take minutes to compile.
package kubeclient

import (
	"context"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/rest"
)

// Client calls one API server, without a limit on its rate. It is safe for concurrent use.
type Client struct {
	scheme *runtime.Scheme
	groups map[string]rest.Interface
}

// New returns a client.
func New(t testing.TB, config *rest.Config) *Client {
	t.Helper()
	c := &Client{scheme: runtime.NewScheme(), groups: map[string]rest.Interface{}}
	for group, register := range map[string]func(*runtime.Scheme) error{
		authorizationv1.GroupName: authorizationv1.AddToScheme,
		coordinationv1.GroupName:  coordinationv1.AddToScheme,
		corev1.GroupName:          corev1.AddToScheme,
		policyv1.GroupName:        policyv1.AddToScheme,
		rbacv1.GroupName:          rbacv1.AddToScheme,
		schedulingv1.GroupName:    schedulingv1.AddToScheme,
	} {
		own := rest.CopyConfig(config)
		own.APIPath, own.GroupVersion, own.QPS = "/apis", &schema.GroupVersion{Group: group, Version: "v1"}, -1
		if group == corev1.GroupName {
			own.APIPath = "/api"
		}
		own.NegotiatedSerializer = serializer.NewCodecFactory(c.scheme).WithoutConversion()
		err := register(c.scheme)
		if err == nil {
			c.groups[group], err = rest.RESTClientFor(own)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return c
}

// object is a pointer to the Kubernetes object T.
type object[T any] interface {
	*T
	runtime.Object
	metav1.Object
}

// list is a pointer to the list L.
type list[L any] interface {
	*L
	runtime.Object
}

func objects[T any, P object[T]](c *Client, group, resource, namespace string) *gentype.Client[P] {
	return gentype.NewClient(resource, c.groups[group], runtime.NewParameterCodec(c.scheme), namespace, func() P { return new(T) })
}

func listed[T, L any, P object[T], Q list[L]](c *Client, resource, namespace string) *gentype.ClientWithList[P, Q] {
	return gentype.NewClientWithList(resource, c.groups[corev1.GroupName], runtime.NewParameterCodec(c.scheme), namespace,
		func() P { return new(T) }, func() Q { return new(L) })
}

// Pods returns the pods of a namespace.
func (c *Client) Pods(namespace string) *gentype.ClientWithList[*corev1.Pod, *corev1.PodList] {
	return listed[corev1.Pod, corev1.PodList](c, "pods", namespace)
}

// Bind assigns a pod of a namespace to a node.
func (c *Client) Bind(ctx context.Context, namespace string, b *corev1.Binding) error {
	return c.groups[corev1.GroupName].Post().Namespace(namespace).Resource("pods").Name(b.Name).SubResource("binding").Body(b).Do(ctx).Error()
}

// Secrets returns the Secrets of a namespace, or of all if that is empty.
func (c *Client) Secrets(namespace string) *gentype.ClientWithList[*corev1.Secret, *corev1.SecretList] {
	return listed[corev1.Secret, corev1.SecretList](c, "secrets", namespace)
}

// Events returns the events of a namespace.
func (c *Client) Events(namespace string) *gentype.ClientWithList[*corev1.Event, *corev1.EventList] {
	return listed[corev1.Event, corev1.EventList](c, "events", namespace)
}

// Namespaces returns the namespaces.
func (c *Client) Namespaces() *gentype.Client[*corev1.Namespace] {
	return objects[corev1.Namespace](c, corev1.GroupName, "namespaces", "")
}

// ConfigMaps returns the ConfigMaps of a namespace.
func (c *Client) ConfigMaps(namespace string) *gentype.Client[*corev1.ConfigMap] {
	return objects[corev1.ConfigMap](c, corev1.GroupName, "configmaps", namespace)
}

// LimitRanges returns the LimitRanges of a namespace.
func (c *Client) LimitRanges(namespace string) *gentype.Client[*corev1.LimitRange] {
	return objects[corev1.LimitRange](c, corev1.GroupName, "limitranges", namespace)
}

// ResourceQuotas returns the ResourceQuotas of a namespace.
func (c *Client) ResourceQuotas(namespace string) *gentype.Client[*corev1.ResourceQuota] {
	return objects[corev1.ResourceQuota](c, corev1.GroupName, "resourcequotas", namespace)
}

// Leases returns the Leases of a namespace.
func (c *Client) Leases(namespace string) *gentype.Client[*coordinationv1.Lease] {
	return objects[coordinationv1.Lease](c, coordinationv1.GroupName, "leases", namespace)
}

// PodDisruptionBudgets returns the PodDisruptionBudgets of a namespace.
func (c *Client) PodDisruptionBudgets(namespace string) *gentype.Client[*policyv1.PodDisruptionBudget] {
	return objects[policyv1.PodDisruptionBudget](c, policyv1.GroupName, "poddisruptionbudgets", namespace)
}

// Evict asks for the eviction of a pod.
func (c *Client) Evict(ctx context.Context, e *policyv1.Eviction) error {
	request := c.groups[policyv1.GroupName].Post().AbsPath("/api/v1").Namespace(e.Namespace).Resource("pods").Name(e.Name)
	return request.SubResource("eviction").Body(e).Do(ctx).Error()
}

// PriorityClasses returns the PriorityClasses.
func (c *Client) PriorityClasses() *gentype.Client[*schedulingv1.PriorityClass] {
	return objects[schedulingv1.PriorityClass](c, schedulingv1.GroupName, "priorityclasses", "")
}

// ClusterRoles returns the ClusterRoles.
func (c *Client) ClusterRoles() *gentype.Client[*rbacv1.ClusterRole] {
	return objects[rbacv1.ClusterRole](c, rbacv1.GroupName, "clusterroles", "")
}

// Roles returns the Roles of a namespace.
func (c *Client) Roles(namespace string) *gentype.Client[*rbacv1.Role] {
	return objects[rbacv1.Role](c, rbacv1.GroupName, "roles", namespace)
}

// RoleBindings returns the RoleBindings of a namespace.
func (c *Client) RoleBindings(namespace string) *gentype.Client[*rbacv1.RoleBinding] {
	return objects[rbacv1.RoleBinding](c, rbacv1.GroupName, "rolebindings", namespace)
}

// SubjectAccessReviews returns the client that asks what a user may do.
func (c *Client) SubjectAccessReviews() *gentype.Client[*authorizationv1.SubjectAccessReview] {
	return objects[authorizationv1.SubjectAccessReview](c, authorizationv1.GroupName, "subjectaccessreviews", "")
}
