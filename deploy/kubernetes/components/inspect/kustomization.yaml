# The gateway inspects HTTPS for all hosts, with the CA in the Secret proxyfleet-ca of type kubernetes.io/tls.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
patches:
- target:
    kind: Deployment
    name: proxyfleet
  patch: |-
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --gateway-inspect=*
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --gateway-inspect-cert-file=/etc/proxyfleet/ca/tls.crt
    - op: add
      path: /spec/template/spec/containers/0/args/-
      value: --gateway-inspect-key-file=/etc/proxyfleet/ca/tls.key
    - op: add
      path: /spec/template/spec/containers/0/volumeMounts/-
      value: {name: inspect-ca, mountPath: /etc/proxyfleet/ca, readOnly: true}
    - op: add
      path: /spec/template/spec/volumes/-
      value: {name: inspect-ca, secret: {secretName: proxyfleet-ca}}
