# Every field of a Proxy that release 0.1.0 reads, but for its endpoint: external.yaml has that.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata:
  name: berlin-1
  namespace: crawl
  labels: {team: crawling}
  annotations:
    crawl.example.com/retry: "2026-01-02"
    crawl.example.com/skip-cleanup: "true"
  # What an API server fills in is read and ignored.
  creationTimestamp: "2026-01-02T03:04:05Z"
  finalizers: [crawl.example.com/instance]
  generation: 2
  managedFields: []
  ownerReferences: []
  resourceVersion: "7"
  uid: a26c3e23-90a4-59a0-a9d4-3d8b183fc3ee
spec:
  mode: Managed
  provider: here
  placement:
    zone: europe-west3-a
    machineType: e2-micro
    image: debian-13
    diskSizeGb: 10
  cloudInit:
    secretRef: {name: setup, key: user-data}
  credentials:
    secretRef: {name: login, usernameKey: user, passwordKey: pass}
  port: 8118
  attributes: {region: eu}
  maxLeases: 5
  healthCheck:
    url: https://www.example.com/ok
    interval: 1m30s
    timeout: 5s
    successThreshold: 2
    failureThreshold: 4
    expectedStatus: [200, 204]
    tls:
      ca: $CA
      serverName: www.example.com
status: {phase: Ready}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: berlin-2}
spec:
  provider: here
  cloudInit: {inline: "#cloud-config"}
  healthCheck: {tls: {insecureSkipVerify: true}}
