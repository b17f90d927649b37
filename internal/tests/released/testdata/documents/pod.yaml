# Every field of a provider of type pod that release 0.1.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
fleetID: home
providers:
- name: cluster
  type: pod
  config:
    namespace: crawl
    kubeconfig: kubeconfig.yaml
    context: home
    image: registry.example.com/squid:6
    imagePullSecrets: [registry]
    resources:
      requests: {cpu: 50m, memory: 64Mi}
      limits: {memory: 256Mi}
    nodeSelector: {pool: proxies}
    tolerations:
    - {key: dedicated, operator: Equal, value: proxies, effect: NoExecute, tolerationSeconds: 60}
    allowedClients: [192.0.2.0/24]
    allowedDestinations: [10.1.0.0/16]
    settle: 90s
    # Added in 0.2.0.
    allowMailPorts: true
    priorityClassName: proxies
    topologySpreadConstraints:
    - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway}
    # Added in 0.3.0.
    disruptionBudget: 20%
