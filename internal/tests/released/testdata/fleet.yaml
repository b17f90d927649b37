# The fleet on which the tables are tried.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: released
healthCheck: {url: $SITE, interval: 1s, timeout: 10s, failureThreshold: 1}
providers:
- name: here
  type: local
  config: {addresses: [$NETWORK], allowedDestinations: [127.0.0.1]}
targets:
- {name: paced.example, interval: 10m}
- {name: rare.example, rate: 0.002}
