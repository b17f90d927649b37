# A leader that ends in order leaves its leases here for the next one.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-leases
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.labels" . | nindent 4 }}
---
# The leader keeps the last good list of each ProxySource here for the next one.
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}-lists
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "proxyfleet.labels" . | nindent 4 }}
