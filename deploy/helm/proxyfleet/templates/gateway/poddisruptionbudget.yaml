{{- if (.Values.gateway).enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "proxyfleet.gatewayMetadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "proxyfleet.gatewayLabels" . | nindent 6 }}
{{- end }}
