# Every field of a provider of type local that release 0.1.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
healthCheck: {tls: {insecureSkipVerify: true}}
providers:
- name: here
  type: local
  config:
    addresses: [127.0.0.10-127.0.0.11]
    sourceAddresses: [127.0.0.12/31]
    allowNonLoopback: true
    allowedDestinations: ["127.0.0.1:8080", 10.1.0.0/16]
    # Added in 0.2.0.
    allowMailPorts: true
