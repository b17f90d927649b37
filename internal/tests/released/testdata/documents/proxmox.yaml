# Every field of a provider of type proxmox that release 0.3.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: home
providers:
- name: rack
  type: proxmox
  config:
    endpoints: ["https://127.0.0.1:1"]
    tokenID: proxyfleet@pve!fleet
    tokenFile: $DIR/token
    caFile: $DIR/cert.pem
    nodes: [pve1]
    storage: local-lvm
    seedStorage: proxyfleet
    bridge: vmbr1
    vlan: 7
    machineTypes: [{name: tiny, cpus: 1, memoryMiB: 512}]
    minVMID: 5000
    maxVMID: 6000
    allowedClients: [192.0.2.0/24]
    allowedDestinations: [10.1.0.0/16]
    allowMailPorts: true
    settle: 5m
- name: pinned
  type: proxmox
  config:
    endpoints: ["https://127.0.0.1:2"]
    tokenID: proxyfleet@pve!fleet
    tokenFile: $DIR/token
    fingerprints: ["AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB:AB"]
    nodes: [pve2]
    storage: local-lvm
    seedStorage: proxyfleet
