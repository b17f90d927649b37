# Every field of a FleetConfiguration that release 0.1.0 reads, but for the configurations of the provider types: each type has
# a file.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: home
healthCheck:
  url: https://www.example.com/ok
  interval: 30s
  timeout: 10s
  successThreshold: 1
  failureThreshold: 3
  expectedStatus: [204]
  tls:
    ca: $CA
    serverName: www.example.com
providers:
- name: here
  type: local
  maxInstances: 2
  config: {addresses: [127.0.0.10]}
# Added in 0.2.0.
targets:
- {name: example.com, maxPerProxy: 2, interval: 100ms, rate: 0.5, retryAfter: honour, policy: spread}
- {name: "*.example.org", cooldown: 1m, cooldownFactor: 1.5, maxCooldown: 1h, retryAfter: ignore}
- {name: "*", policy: fewest-active}
# Added in 0.3.0.
- {name: example.net, interval: 1s, count: leases, pace: fixed}
# Added in 0.4.0.
- {name: example.edu, blockedStatus: 999, blockedHeader: "X-Block: yes", blockedRedirect: /captcha, blockedText: Sorry}
# Added in 0.6.0.
- {name: example.info, repeat: post}
# Added in 0.7.0.
- {name: example.de, selector: {country: DE}}
# Added in 0.10.0.
- {name: example.fr, pace: none}
# Added in 0.4.0.
byteLimits:
- {name: vendor, selector: {tier: bought}, bytes: 1.5GB, per: month}
- {bytes: 2GiB, per: day}
# Added in 0.3.0.
exitURL: https://ip.example.com/
# Added in 0.11.0.
exclusive: true
