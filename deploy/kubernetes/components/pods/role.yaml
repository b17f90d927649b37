apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: proxyfleet-pods
  namespace: proxies
  labels:
    app.kubernetes.io/name: proxyfleet
    app.kubernetes.io/instance: proxyfleet
rules:
- apiGroups: [""]
  resources: [pods]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [configmaps]
  verbs: [get, create]
- apiGroups: [policy]
  resources: [poddisruptionbudgets]
  verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: proxyfleet-pods
  namespace: proxies
  labels:
    app.kubernetes.io/name: proxyfleet
    app.kubernetes.io/instance: proxyfleet
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: proxyfleet-pods
subjects:
- kind: ServiceAccount
  name: proxyfleet
  namespace: proxyfleet
