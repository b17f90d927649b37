# What a replica needs in its own namespace: the Lease of the election, the Secrets in which leaders keep leases and lists,
# and the namespace itself, whose UID is the source of an identity that is not declared.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: proxyfleet-replica
  labels:
    app.kubernetes.io/name: proxyfleet
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [proxyfleet]
  verbs: [get, update]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [proxyfleet-leases, proxyfleet-lists]
  verbs: [get, update]
# Kubernetes checks the right to read a namespace in that namespace, so a Role is enough.
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: proxyfleet-replica
  labels:
    app.kubernetes.io/name: proxyfleet
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: proxyfleet-replica
subjects:
- kind: ServiceAccount
  name: proxyfleet
