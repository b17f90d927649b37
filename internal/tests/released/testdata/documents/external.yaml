# Proxies that exist already, with every field of an endpoint that release 0.1.0 reads.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: plain}
spec:
  mode: External
  endpoint: {scheme: http, host: 192.0.2.7, port: 3128}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: secure}
spec:
  mode: External
  endpoint:
    scheme: https
    host: proxy.example.com
    port: 443
    tls:
      ca: $CA
      serverName: proxy.example.com
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: unverified}
spec:
  mode: External
  endpoint: {scheme: https, host: 192.0.2.7, port: 443, tls: {insecureSkipVerify: true}}
---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: socks}
spec:
  mode: External
  endpoint: {scheme: socks5, host: "2001:db8::7", port: 1080}
---
# Added in 0.2.0.
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: rotating}
spec:
  mode: External
  endpoint: {scheme: socks5h, host: gate.example.com, port: 1080}
  rotating: true
  healthCheck: {urls: [https://a.example.com/, https://b.example.com/]}
