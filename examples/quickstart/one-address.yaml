# The fleet of "make quickstart" where loopback has only 127.0.0.1, as on macOS. The site's program serves these three proxies, and
# each names another address to the site. See fleet.yaml for the other settings.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: quickstart
healthCheck:
  url: http://127.0.0.1:28480/healthz
  interval: 5s
  timeout: 2s
---
apiVersion: v1
kind: Secret
metadata:
  name: login
  labels:
    crawl.example.com/credentials: "true"
stringData:
  username: crawler
  password: open sesame
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: demo-1}
spec: {mode: External, endpoint: {scheme: http, host: 127.0.0.1, port: 28128}, credentials: {secretRef: {name: login}}, attributes: {region: eu}}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: demo-2}
spec: {mode: External, endpoint: {scheme: http, host: 127.0.0.1, port: 28129}, credentials: {secretRef: {name: login}}, attributes: {region: eu}}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: demo-3}
spec: {mode: External, endpoint: {scheme: http, host: 127.0.0.1, port: 28130}, credentials: {secretRef: {name: login}}, attributes: {region: eu}}
