# A fleet for the whole cluster: it keeps the Proxies of all namespaces, from a namespace of its own.
# docs/operating/kubernetes.md leads from here to a leased proxy.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: proxyfleet
resources:
- ../../api/v1alpha1/crds
- namespace.yaml
- base
- clusterrole.yaml
- userroles.yaml
