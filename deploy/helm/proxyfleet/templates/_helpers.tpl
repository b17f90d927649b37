{{/* What every object bears, and what selectors look for. */}}
{{- define "proxyfleet.labels" -}}
app.kubernetes.io/name: proxyfleet
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The FleetConfiguration, as the file that the program reads. */}}
{{- define "proxyfleet.fleet" -}}
{{ merge (dict "apiVersion" "crawl.example.com/v1alpha1" "kind" "FleetConfiguration") .Values.fleet | toYaml }}
{{- end }}

{{/* The rights on what may be in any namespace; the same for one namespace and for all. */}}
{{- define "proxyfleet.rules" -}}
- apiGroups: [crawl.example.com]
  resources: [proxies]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [crawl.example.com]
  resources: [proxies/status]
  verbs: [patch]
- apiGroups: [crawl.example.com]
  resources: [proxypools]
  verbs: [get, list, watch, patch]
- apiGroups: [crawl.example.com]
  resources: [proxypools/status]
  verbs: [patch]
- apiGroups: [crawl.example.com]
  resources: [proxysources]
  verbs: [get, list, watch, patch]
- apiGroups: [crawl.example.com]
  resources: [proxysources/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [secrets]
  verbs: [list, watch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
{{- end }}

{{/* Takes a list of the root context and the name of a CRD. Not empty if that CRD exists and does not belong to this release. */}}
{{- define "proxyfleet.foreignCRD" -}}
{{- $release := (first .).Release }}
{{- with lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" (last .) }}
{{- $name := dig "annotations" "meta.helm.sh/release-name" "" .metadata }}
{{- $namespace := dig "annotations" "meta.helm.sh/release-namespace" "" .metadata }}
{{- if or (ne $name $release.Name) (ne $namespace $release.Namespace) }}true{{ end }}
{{- end }}
{{- end }}
