{{- if (.Values.gateway).enabled }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "proxyfleet.gatewayMetadata" . | nindent 2 }}
# No role is bound to this account: gateways do not use the Kubernetes API.
automountServiceAccountToken: false
{{- end }}
