{{- if .Values.prometheusRule.enabled }}
{{- /* The Prometheus operator names a job after its Service. Each selector gets that job, so two releases never alert on each other. */}}
{{- $scope := printf "job=%q,namespace=%q" .Release.Name .Release.Namespace }}
{{- $alerts := .Files.Get "files/alerts.yaml" | fromYaml }}
{{- range $alerts.groups }}
{{- range .rules }}
{{- $expr := replace `job="proxyfleet"` $scope .expr }}
{{- $expr = regexReplaceAll `(proxyfleet_\w+)(?:\{([^}]*)\})?` $expr (printf "${1}{%s,${2}}" $scope) }}
{{- $_ := set . "expr" (replace ",}" "}" $expr) }}
{{- end }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.labels" . | nindent 4 }}
    {{- with .Values.prometheusRule.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- toYaml $alerts | nindent 2 }}
{{- end }}
