apiVersion: v1
kind: Service
metadata:
  name: proxyfleet
  labels:
    app.kubernetes.io/name: proxyfleet
spec:
  # A session of the gateway lives in one replica.
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: proxyfleet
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
