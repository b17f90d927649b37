apiVersion: crawl.example.com/v1alpha1
kind: FleetConfiguration
# Without providers the fleet has only proxies of mode External. docs/reference/documents.md says what may stand here.
providers: []
