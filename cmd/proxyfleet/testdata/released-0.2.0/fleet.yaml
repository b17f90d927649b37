apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: case
healthCheck: {url: "http://127.0.0.1:19430/", expectedStatus: [200], interval: 1s, timeout: 30s}
providers:
- name: here
  type: local
  config: {addresses: [127.62.0.20-127.62.0.22], allowedDestinations: ["127.0.0.1:19430"]}
targets:
- {name: ruled.test, maxPerProxy: 2}
---
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: us er, password: 'p:ä$"x'}
---
apiVersion: v1
kind: Secret
metadata: {name: turning, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: "me-session-{session}", password: fourth}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: l1}
spec: {provider: here, port: 19428}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: l2}
spec: {provider: here, port: 19429, credentials: {secretRef: {name: login}}, attributes: {tag: local}}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: turning}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.62.0.3, port: 19428}
  credentials: {secretRef: {name: turning}}
  rotating: true
  maxLeases: 100
  attributes: {tag: turning}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: socks}
spec:
  mode: External
  endpoint: {scheme: socks5h, host: 127.62.0.4, port: 19428}
  healthCheck: {urls: ["http://127.0.0.1:19430/", "http://127.0.0.1:19430/second"]}
  attributes: {tag: socks}
