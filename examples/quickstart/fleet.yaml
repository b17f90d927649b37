# A fleet of three forward proxies on this machine, for "make quickstart". Each listens on a loopback address of its own and
# is probed through itself, against a small target that is started with the fleet. Nothing here needs the Internet.
#
# Edit this file while the fleet runs: the change is applied two seconds after it is saved.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: quickstart
healthCheck:
  url: http://127.0.0.1:28480/healthz
  interval: 5s
  timeout: 2s
providers:
- name: here
  type: local
  config:
    # One proxy per address. Its requests leave from there too, so that the target can tell the proxies apart.
    # Sites on other hosts see the address of this machine.
    addresses: [127.0.0.21-127.0.0.29]
    sourceAddresses: [127.0.0.21-127.0.0.29]
    # Proxies refuse loopback destinations by default, and the target is one. Naming its ports keeps the proxies from the fleet's
    # API on the same address.
    allowedDestinations: ["127.0.0.1:28480", "127.0.0.1:28443"]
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
kind: ProxyPool
metadata:
  name: demo
spec:
  # With "replicas: 0" and "demand: {}" there are proxies only while something crawls. See docs/operating/pools.md.
  replicas: 3
  maxInstances: 9
  template:
    provider: here
    port: 28128
    credentials:
      secretRef:
        name: login
    attributes:
      region: eu
