# What every installation has. The rights on Proxies and Secrets come with the folder above, or with namespaced.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- serviceaccount.yaml
- role.yaml
- secret.yaml
- deployment.yaml
- service.yaml
- poddisruptionbudget.yaml
- networkpolicy.yaml
# The hash in its name changes with its content, and the Deployment then starts new pods: a configuration is read once.
# It is not called proxyfleet, because kustomize would rewrite that name in Roles too.
configMapGenerator:
- name: proxyfleet-config
  files: [fleet.yaml]
  options:
    labels:
      app.kubernetes.io/name: proxyfleet
labels:
- pairs:
    app.kubernetes.io/instance: proxyfleet
  includeSelectors: true
