# A leader that ends in order leaves its leases here for the next one. It is installed empty, so that replicas need no right
# to create Secrets.
apiVersion: v1
kind: Secret
metadata:
  name: proxyfleet-leases
  labels:
    app.kubernetes.io/name: proxyfleet
---
# The leader keeps the last good list of each ProxySource here for the next one.
apiVersion: v1
kind: Secret
metadata:
  name: proxyfleet-lists
  labels:
    app.kubernetes.io/name: proxyfleet
