# Every field of a ProxyPool that release 0.3.0 reads. proxy.yaml has those of its template.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: eu}
spec:
  template: {provider: here}
  replicas: 1
  maxInstances: 50
  createsPerHour: 100
  zones: [a, b]
  maxAge: 24h
  minAge: 1h
  demand: {free: 1, settle: 10m}
  replaceOnBan: {targets: [example.com], after: 2}
  drainTimeout: 1m
  paused: true
---
# Added in 0.4.0.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: reserve}
spec:
  template: {provider: here, fallback: true}
  replicas: 1
  maxInstances: 5
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: growing}
spec:
  template: {provider: here}
  maxInstances: 5
  demand: {growOnPace: true}
---
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
providers:
- {name: here, type: local, config: {addresses: [127.0.0.10]}}
