# Who may speak to a replica: pods of this cluster, for leases and for metrics; kubelets always may. Where a replica may go:
# names, and by TCP wherever an API server, a proxy or a provider's cloud may be, which is everywhere but for link-local
# addresses. A user who creates a Proxy chooses where it connects, and must not point it at the metadata of its machine.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: proxyfleet
  labels:
    app.kubernetes.io/name: proxyfleet
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: proxyfleet
  policyTypes: [Ingress, Egress]
  ingress:
  - from:
    - namespaceSelector: {}
    ports:
    - protocol: TCP
      port: api
    - protocol: TCP
      port: metrics
    - protocol: TCP
      port: gateway
  egress:
  - ports:
    - protocol: UDP
      port: 53
    - protocol: TCP
      port: 53
  - to:
    - ipBlock:
        cidr: 0.0.0.0/0
        except: [169.254.0.0/16]
    - ipBlock:
        cidr: ::/0
        except: [fe80::/10]
    ports:
    - protocol: TCP
      port: 1
      endPort: 65535
