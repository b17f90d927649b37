apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.labels" . | nindent 4 }}
spec:
  # A session of the gateway lives in one replica.
  sessionAffinity: ClientIP
  selector:
    {{- include "proxyfleet.labels" . | nindent 4 }}
  ports:
  - name: api
    port: 8090
    targetPort: api
  - name: metrics
    port: 8091
    targetPort: metrics
  - name: gateway
    port: 8888
    targetPort: gateway
