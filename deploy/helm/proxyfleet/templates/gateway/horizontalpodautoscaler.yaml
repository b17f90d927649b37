{{- if and (.Values.gateway).enabled ((.Values.gateway).autoscaling).enabled }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  {{- include "proxyfleet.gatewayMetadata" . | nindent 2 }}
{{- $scaling := .Values.gateway.autoscaling }}
{{- $resources := .Values.gateway.resources }}
{{- if not (or (($resources).requests).cpu (($resources).limits).cpu) }}
{{- fail "gateway.autoscaling measures CPU against the request: set gateway.resources.requests.cpu" }}
{{- end }}
{{- if gt (int $scaling.minReplicas) (int $scaling.maxReplicas) }}
{{- fail "gateway.autoscaling.maxReplicas must be at least minReplicas" }}
{{- end }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: {{ .Release.Name }}-gateway
  minReplicas: {{ $scaling.minReplicas }}
  maxReplicas: {{ $scaling.maxReplicas }}
  metrics:
  - type: Resource
    resource:
      name: cpu
      target:
        type: Utilization
        averageUtilization: {{ $scaling.targetCPUUtilizationPercentage }}
{{- end }}
