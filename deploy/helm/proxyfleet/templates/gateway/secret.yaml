{{- if (.Values.gateway).enabled }}
{{- $name := printf "%s-gateway-token" .Release.Name }}
# The token of the gateways, which has the role lease. An upgrade keeps it.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.gatewayLabels" . | nindent 4 }}
data:
  token: {{ ((lookup "v1" "Secret" .Release.Namespace $name).data).token | default (randAlphaNum 43 | b64enc) }}
{{- end }}
