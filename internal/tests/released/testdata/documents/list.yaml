# What kubectl get -o yaml prints for several objects is read by release 0.1.0 too.
apiVersion: v1
kind: List
metadata: {resourceVersion: ""}
items:
- apiVersion: crawl.example.com/v1alpha1
  kind: Proxy
  metadata: {name: one}
  spec: {mode: External, endpoint: {scheme: http, host: 192.0.2.7, port: 3128}}
- apiVersion: v1
  kind: Secret
  metadata: {name: login}
  stringData: {password: open sesame}
