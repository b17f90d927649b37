# The alerts for the Prometheus operator, and the dashboard for Grafana's sidecar. Use it with the component servicemonitor.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
- prometheusrule.yaml
configMapGenerator:
- name: proxyfleet-dashboard
  namespace: proxyfleet
  files: [proxyfleet.json=dashboard.json]
  options:
    disableNameSuffixHash: true
    labels:
      app.kubernetes.io/name: proxyfleet
      app.kubernetes.io/instance: proxyfleet
      grafana_dashboard: "1"
