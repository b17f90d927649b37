# Every field of a provider of type kvm that release 0.1.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: home
providers:
- name: machines
  type: kvm
  config:
    hosts:
    - name: rack-1
      address: 192.0.2.7:22
      user: fleet
      keyFile: id_ed25519
      knownHostsFile: known_hosts
      pool: default
      network: default
      socket: /var/run/libvirt/libvirt-sock
      uri: qemu:///system
    images:
    - name: debian-13
      url: https://images.example.com/debian-13.qcow2
      sha256: e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855
      firmware: bios
    machineTypes:
    - {name: small, cpus: 1, memoryMiB: 512}
    domainTypes: [kvm, qemu]
    addressSources: [lease, agent, arp]
    proxy: squid
    allowedClients: [192.0.2.0/24]
    allowedDestinations: [10.1.0.0/16]
    # Added in 0.2.0.
    allowMailPorts: true
