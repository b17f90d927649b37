# A fleet with one of everything that the API shows. The test replaces the placeholder of the port.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
healthCheck: {url: "http://127.0.0.1:PORT/", interval: 1s}
providers:
- name: here
  type: local
  config:
    addresses: [127.0.0.31-127.0.0.34]
    allowedDestinations: ["127.0.0.1:PORT"]
targets:
- {name: paced.test, interval: 1h, maxPerProxy: 2, blockedText: Go away}
byteLimits:
- {selector: {region: eu}, bytes: 1GB, per: month}
---
apiVersion: v1
kind: Secret
metadata:
  name: login
  labels: {crawl.example.com/credentials: "true"}
stringData: {username: crawler, password: "open: sesame"}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: one}
spec:
  provider: here
  port: PORT
  credentials: {secretRef: {name: login}}
  attributes: {region: eu}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: pool}
spec:
  maxInstances: 2
  template: {provider: here, port: PORT}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: list}
spec: {file: list.txt}
