# A customised installation: the shipped one, with an image that the cluster can pull, a configuration, and the rights for the
# provider pod.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- ../../deploy/kubernetes
components:
- ../../deploy/kubernetes/components/pods
images:
- name: proxyfleet
  newName: registry.example.com/proxyfleet
  newTag: v1
configMapGenerator:
- name: proxyfleet-config
  namespace: proxyfleet
  behavior: replace
  files: [fleet.yaml]
