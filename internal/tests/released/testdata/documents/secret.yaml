# Every field of a Secret that release 0.1.0 reads, and both labels that say what a Secret is for.
apiVersion: v1
kind: Secret
metadata:
  name: login
  namespace: crawl
  labels:
    crawl.example.com/credentials: "true"
  annotations: {team: crawling}
type: kubernetes.io/basic-auth
immutable: true
data:
  username: Y3Jhd2xlcg==
stringData:
  password: open sesame
---
apiVersion: v1
kind: Secret
metadata:
  name: setup
  labels:
    crawl.example.com/cloud-init: "true"
stringData:
  user-data: "#cloud-config"
