# Every field of a provider of type ec2 that release 0.3.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: home
providers:
- name: frankfurt
  type: ec2
  config:
    region: eu-central-1
    provisioning: spot
    address: ipv4
    securityGroups: [sg-0123456789abcdef0]
    subnets: {eu-central-1a: subnet-0123456789abcdef0}
    profile: crawl
    credentialsFile: credentials
    endpoint: http://127.0.0.1:1
    allowedClients: [192.0.2.0/24]
    allowedDestinations: [10.1.0.0/16]
    allowMailPorts: true
    settle: 5m
