# An example fleet: one proxy that the server itself runs, for clients on this machine. Replace it with your own proxies; changes to
# them are applied while the server runs. All fields: https://github.com/proxyfleet/fleet/blob/main/docs/reference/documents.md
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
# Providers of virtual machines need an ID that no other fleet on their backend has. Choose it before the first start, or later
# copy the generated one from the log.
# fleetID: my-fleet
# exclusive: true
healthCheck:
  url: https://www.gstatic.com/generate_204
providers:
- name: here
  type: local
  config:
    addresses: [127.0.0.1]
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: example
spec:
  provider: here
  port: 28128
