{{- /* The CRDs are templates, because Helm never upgrades crds/. */}}
{{- if .Values.crds.install }}
{{- range $path, $_ := .Files.Glob "files/crds/crawl.example.com_*.yaml" }}
{{- $crd := $.Files.Get $path | fromYaml }}
{{- if not (include "proxyfleet.foreignCRD" (list $ $crd.metadata.name)) }}
{{- /* Without its CRD no Proxy is left, and without a fleet none can go: a release that is removed leaves them. */}}
{{- $_ := set $crd.metadata "annotations" (merge (dict "helm.sh/resource-policy" "keep") ($crd.metadata.annotations | default dict)) }}
---
{{ toYaml $crd }}
{{- end }}
{{- end }}
{{- end }}
