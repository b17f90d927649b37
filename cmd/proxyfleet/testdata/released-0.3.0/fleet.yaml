# The documents from which release 0.3.0 wrote the files beside them. Only heir is new: it has the exit of a deleted proxy.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: case
healthCheck: {url: "http://127.63.0.100:24428/", expectedStatus: [200], interval: 1s, timeout: 30s}
exitURL: http://127.63.0.100:24428/ip
providers:
- name: here
  type: local
  config:
    addresses: [127.63.0.20-127.63.0.25]
    sourceAddresses: [127.63.0.30-127.63.0.35]
    allowedDestinations: ["127.63.0.100:24428"]
---
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: us er, password: 'p:ä$"x'}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: fixed}
spec:
  replicas: 3
  maxInstances: 4
  replaceOnBan: {targets: [replaced.test]}
  template: {provider: here, port: 24428, credentials: {secretRef: {name: login}}, attributes: {tag: member}}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: asleep}
spec:
  replicas: 0
  maxInstances: 2
  demand: {free: 0}
  template: {provider: here, port: 24428}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: vendor}
spec:
  url: http://127.63.0.100:24428/list
  allowInternal: true
  template: {attributes: {tier: bought}}
---
apiVersion: v1
kind: Secret
metadata: {name: leaving, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: leaving, password: "pä,ss-leaving"}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: leaving}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.63.0.1, port: 24428}
  credentials: {secretRef: {name: leaving}}
  attributes: {tag: leaving}
---
apiVersion: v1
kind: Secret
metadata: {name: heir, labels: {crawl.example.com/credentials: "true"}}
stringData: {username: heir, password: "pä,ss-heir"}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: heir}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.63.0.1, port: 24428}
  credentials: {secretRef: {name: heir}}
  attributes: {tag: heir}
