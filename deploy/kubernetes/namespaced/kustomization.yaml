# A fleet for one namespace: it keeps the Proxies of that namespace, and has no rights beyond it. A user with rights on the
# cluster installs ../../../api/v1alpha1/crds and makes the namespace first.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: proxyfleet
resources:
- ../base
- role.yaml
patches:
- target:
    kind: Deployment
    name: proxyfleet
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --namespace=$(POD_NAMESPACE)
