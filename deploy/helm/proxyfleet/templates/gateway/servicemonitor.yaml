{{- if and (.Values.gateway).enabled .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "proxyfleet.gatewayMetadata" . | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # Share the job of the replicas, which the alerts select.
  jobLabel: app.kubernetes.io/instance
  selector:
    matchLabels:
      {{- include "proxyfleet.gatewayLabels" . | nindent 6 }}
  endpoints:
  - port: metrics
{{- end }}
