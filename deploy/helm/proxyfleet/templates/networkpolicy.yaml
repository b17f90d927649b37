{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      {{- include "proxyfleet.labels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
  - from:
    {{- toYaml .Values.networkPolicy.from | nindent 4 }}
    ports:
    - protocol: TCP
      port: api
    - protocol: TCP
      port: metrics
    - protocol: TCP
      port: gateway
  egress:
  - ports:
    - protocol: UDP
      port: 53
    - protocol: TCP
      port: 53
  - to:
    - ipBlock:
        cidr: 0.0.0.0/0
        except: [169.254.0.0/16]
    - ipBlock:
        cidr: ::/0
        except: [fe80::/10]
    ports:
    - protocol: TCP
      port: 1
      endPort: 65535
  {{- with .Values.networkPolicy.egress }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
