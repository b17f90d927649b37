# Every field of a ProxySource that release 0.3.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: url}
spec:
  url: $SITE
  header: {name: Authorization, secretRef: {name: vendor, key: header}}
  refresh: 1h
  scheme: socks5h
  allowInternal: true
  allowDelete: 2
  maxEntries: 99
  template: {attributes: {tier: bought}, maxLeases: 5, rotating: true, healthCheck: {interval: 1m}}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: file}
spec: {file: $DIR/list.txt}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: url-from}
spec: {urlFrom: {name: vendor, key: url}}
---
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: secret}
spec: {secretRef: {name: vendor, key: list}}
---
# Added in 0.4.0.
apiVersion: crawl.example.com/v1alpha1
kind: ProxySource
metadata: {name: reserve}
spec:
  file: $DIR/list.txt
  template: {fallback: true, credentials: {secretRef: {name: vendor, usernameKey: user, passwordKey: key}}}
