# A proxy that this process serves.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: one}
spec:
  provider: here
  credentials: {secretRef: {name: login}}
  attributes: {region: eu}
---
# One that exists already.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: office}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.0.0.1, port: $PROXY}
  attributes: {region: eu, role: office, tier: either}
  maxLeases: 100
---
# One that may be leased once at a time.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: single}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.0.0.1, port: $PROXY}
  attributes: {role: single}
  maxLeases: 1
---
# One that wants credentials, and is not given any.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: sick}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.0.0.1, port: $REFUSING}
---
# One whose provider is not configured.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: lost}
spec: {provider: none}
---
# One whose Secret is missing.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: keyless}
spec:
  provider: here
  credentials: {secretRef: {name: none}}
---
# A fallback proxy.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: reserve}
spec:
  mode: External
  endpoint: {scheme: http, host: 127.0.0.1, port: $PROXY}
  attributes: {role: reserve, tier: either}
  fallback: true
---
# A pool without members.
apiVersion: crawl.example.com/v1alpha1
kind: ProxyPool
metadata: {name: asleep}
spec: {replicas: 0, maxInstances: 1, template: {provider: here}}
