---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: proxysources.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - proxyfleet
    kind: ProxySource
    listKind: ProxySourceList
    plural: proxysources
    shortNames:
    - pxs
    singular: proxysource
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.entries
      name: Entries
      type: integer
    - jsonPath: .status.ready
      name: Ready
      type: integer
    - jsonPath: .status.leaving
      name: Leaving
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.problem
      name: Problem
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ProxySource declares an External proxy for each entry of a list
          in a Secret, and owns their Proxy objects.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: 'ProxySourceSpec has no file and no URL: they would let the
              author of an object read the files and the network of the fleet.'
            properties:
              allowDelete:
                description: AllowDelete is by how many entries the list may shrink
                  even if it loses more than half. Defaults to 0.
                format: int32
                minimum: 0
                type: integer
              scheme:
                description: Scheme applies to entries without a scheme. Defaults
                  to http.
                enum:
                - http
                - https
                - socks5
                - socks5h
                type: string
              secretRef:
                description: 'SecretRef holds a list of at most 2,000 entries. The
                  Secret is labelled crawl.example.com/credentials: "true".'
                properties:
                  key:
                    description: Key is the key within the Secret.
                    maxLength: 253
                    pattern: ^(\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*)$
                    type: string
                  name:
                    description: Name is the Secret's name.
                    maxLength: 253
                    pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                    type: string
                required:
                - key
                - name
                type: object
              template:
                description: Template applies to each entry.
                properties:
                  attributes:
                    additionalProperties:
                      type: string
                    description: Attributes overrides those of the list. Each entry
                      also has the attribute source, with the name of its source.
                    type: object
                  credentials:
                    description: Credentials are the login of each entry, in place
                      of any that the list has. They may hold placeholders. Defaults
                      to none.
                    properties:
                      secretRef:
                        description: 'SecretRef names a Secret in the proxy''s namespace
                          that is labelled crawl.example.com/credentials: "true".'
                        properties:
                          name:
                            description: Name is the Secret's name.
                            maxLength: 253
                            pattern: ^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$
                            type: string
                          passwordKey:
                            default: password
                            description: PasswordKey defaults to password.
                            maxLength: 253
                            pattern: ^(\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*)?$
                            type: string
                          usernameKey:
                            default: username
                            description: UsernameKey defaults to username, as in Secrets
                              of type kubernetes.io/basic-auth.
                            maxLength: 253
                            pattern: ^(\.?[-_a-zA-Z0-9][-._a-zA-Z0-9]*)?$
                            type: string
                        required:
                        - name
                        type: object
                    required:
                    - secretRef
                    type: object
                  fallback:
                    description: Fallback marks each entry as a fallback proxy, and
                      gives it the attribute fallback=true. Defaults to false.
                    type: boolean
                  healthCheck:
                    description: HealthCheck says how entries are probed. Its fields
                      default to the fleet's.
                    properties:
                      expectedStatus:
                        description: ExpectedStatus are the status codes that count
                          as success. Defaults to 204.
                        items:
                          format: int32
                          maximum: 599
                          minimum: 200
                          type: integer
                        type: array
                      failureThreshold:
                        description: FailureThreshold is how many failures in a row
                          make it unhealthy. Defaults to 3.
                        format: int32
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      interval:
                        description: Interval is the time from one probe to the next,
                          at least 1s. Defaults to 30s.
                        type: string
                        x-kubernetes-validations:
                        - message: must be a duration of at least 1s, such as 30s
                            or 1m30s
                          rule: duration(self) == duration('0s') || duration(self)
                            >= duration('1s')
                      successThreshold:
                        description: SuccessThreshold is how many successes in a row
                          make a proxy healthy. Defaults to 1.
                        format: int32
                        maximum: 2147483647
                        minimum: 0
                        type: integer
                      timeout:
                        description: Timeout bounds the whole request for one URL.
                          Defaults to 10s.
                        type: string
                        x-kubernetes-validations:
                        - message: must be a positive duration, such as 10s
                          rule: duration(self) >= duration('0s')
                      tls:
                        description: |-
                          TLS is how the target's certificate is verified, inside the tunnel. An empty object overrides the fleet's setting. Defaults to the
                          system's roots.
                        properties:
                          ca:
                            description: CA holds PEM certificates that are trusted
                              instead of the system's roots.
                            pattern: ^$|-----BEGIN CERTIFICATE-----
                            type: string
                          insecureSkipVerify:
                            description: InsecureSkipVerify accepts every certificate.
                            type: boolean
                          serverName:
                            description: ServerName is the name that the certificate
                              must match. Defaults to the host that is dialled.
                            type: string
                        type: object
                        x-kubernetes-validations:
                        - fieldPath: .insecureSkipVerify
                          message: 'must not be set beside ca: one of them would have
                            no effect'
                          rule: self.?ca.orValue('') == '' || !self.?insecureSkipVerify.orValue(false)
                      url:
                        description: URL is http or https. Defaults to https://www.gstatic.com/generate_204.
                        maxLength: 2048
                        type: string
                      urls:
                        description: URLs replaces URL by up to 4 alternatives. A
                          probe tries them in order until one succeeds. Defaults to
                          none.
                        items:
                          maxLength: 2048
                          type: string
                        maxItems: 4
                        type: array
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .url
                      message: 'must hold no blanks and no control characters: write
                        a blank as %20'
                      rule: '!has(self.url) || !self.url.matches(r''[\pZ\p{Cc}]'')'
                    - fieldPath: .url
                      message: must be an absolute http or https URL, such as https://www.gstatic.com/generate_204
                      rule: self.?url.orValue('') == '' || isURL(self.url.split('#')[0])
                        && self.url.matches('^(?i:https?)://[^#]*(#([^%]|%[0-9A-Fa-f]{2})*)?$')
                        && url(self.url.split('#')[0]).getHostname() != ''
                    - fieldPath: .url
                      message: must not hold a user or password
                      rule: '!has(self.url) || !self.url.matches(''^[^/?#]*//[^/?#]*@'')'
                    - fieldPath: .url
                      message: must have brackets in its host only around an IPv6
                        address
                      rule: '!has(self.url) || !self.url.matches(r''^[^/?#]*//([^/?#]+\[|\[[^:]*\])'')'
                    - fieldPath: .url
                      message: 'must have as its host an IP address or a name in ASCII
                        of at most 253 bytes: write others in their xn-- form'
                      rule: '!has(self.url) || !isURL(self.url.split(''#'')[0]) ||
                        [url(self.url.split(''#'')[0]).getHostname()].all(h, h ==
                        '''' || size(h) <= 253 && (h.matches(''^[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_.])?$'')
                        || h.matches(''^[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9._-]+)?$'')
                        && isIP(h.split(''%'')[0].lowerAscii().replace('':ffff:'',
                        '':fffe:''))))'
                    - fieldPath: .url
                      message: must have a port from 1 to 65535, or none for that
                        of its scheme
                      rule: '!has(self.url) || !isURL(self.url.split(''#'')[0]) ||
                        [url(self.url.split(''#'')[0]).getPort()].all(p, p == ''''
                        || p.matches(''^0*[1-9][0-9]{0,4}$'') && int(p) <= 65535)'
                    - fieldPath: .urls
                      message: 'must not be set beside url: list all URLs here'
                      rule: self.?url.orValue('') == '' || !has(self.urls) || size(self.urls)
                        == 0
                    - fieldPath: .urls
                      message: must not list a URL twice
                      rule: '!has(self.urls) || self.urls.all(u, self.urls.exists_one(v,
                        u == v))'
                    - fieldPath: .urls
                      message: 'must hold no blanks and no control characters: write
                        a blank as %20'
                      rule: '!has(self.urls) || self.urls.all(u, !u.matches(r''[\pZ\p{Cc}]''))'
                    - fieldPath: .urls
                      message: must be an absolute http or https URL, such as https://www.gstatic.com/generate_204
                      rule: '!has(self.urls) || self.urls.all(u, isURL(u.split(''#'')[0])
                        && u.matches(''^(?i:https?)://[^#]*(#([^%]|%[0-9A-Fa-f]{2})*)?$'')
                        && url(u.split(''#'')[0]).getHostname() != '''')'
                    - fieldPath: .urls
                      message: must not hold a user or password
                      rule: '!has(self.urls) || self.urls.all(u, !u.matches(''^[^/?#]*//[^/?#]*@''))'
                    - fieldPath: .urls
                      message: must have brackets in its host only around an IPv6
                        address
                      rule: '!has(self.urls) || self.urls.all(u, !u.matches(r''^[^/?#]*//([^/?#]+\[|\[[^:]*\])''))'
                    - fieldPath: .urls
                      message: 'must have as its host an IP address or a name in ASCII
                        of at most 253 bytes: write others in their xn-- form'
                      rule: '!has(self.urls) || self.urls.all(u, !isURL(u.split(''#'')[0])
                        || [url(u.split(''#'')[0]).getHostname()].all(h, h == ''''
                        || size(h) <= 253 && (h.matches(''^[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_.])?$'')
                        || h.matches(''^[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9._-]+)?$'')
                        && isIP(h.split(''%'')[0].lowerAscii().replace('':ffff:'',
                        '':fffe:'')))))'
                    - fieldPath: .urls
                      message: must have a port from 1 to 65535, or none for that
                        of its scheme
                      rule: '!has(self.urls) || self.urls.all(u, !isURL(u.split(''#'')[0])
                        || [url(u.split(''#'')[0]).getPort()].all(p, p == '''' ||
                        p.matches(''^0*[1-9][0-9]{0,4}$'') && int(p) <= 65535))'
                  maxLeases:
                    description: MaxLeases applies unless the list has a value. Defaults
                      to 100.
                    format: int32
                    type: integer
                  rotating:
                    description: Rotating applies unless the list has a value. Defaults
                      to false.
                    type: boolean
                type: object
            required:
            - secretRef
            type: object
          status:
            default:
              entries: 0
              leaving: 0
              observedGeneration: 0
              ready: 0
            description: Status is what the fleet knows of the source.
            properties:
              conditions:
                description: |-
                  Conditions are Ready, and Reconciling or Stalled until the entries are as the spec and the list say. Only a source with a
                  generation has them.
                items:
                  description: Condition is one aspect of a proxy, as Kubernetes conditions
                    are.
                  properties:
                    lastTransitionTime:
                      description: LastTransitionTime is when Status last changed.
                      format: date-time
                      pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                      type: string
                    message:
                      description: Message is for people.
                      type: string
                    reason:
                      description: Reason is a stable word in CamelCase.
                      type: string
                    status:
                      description: ConditionStatus is True, False or Unknown.
                      type: string
                    type:
                      description: ConditionType names an aspect of a proxy.
                      type: string
                  required:
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              entries:
                description: Entries counts those of the list in use.
                type: integer
              lastSuccess:
                description: LastSuccess is when the list in use was last known to
                  be current.
                format: date-time
                pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                type: string
              leaving:
                description: Leaving counts the proxies that the list no longer has.
                type: integer
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  the conditions are about.
                format: int64
                type: integer
              problem:
                description: Problem is why the latest list is not in use, or empty.
                type: string
              ready:
                description: Ready counts the entries that can be leased.
                type: integer
              warnings:
                description: Warnings are the first ten about the list in use.
                items:
                  type: string
                type: array
            required:
            - entries
            - leaving
            - ready
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name: must be 1 to 63 lower-case letters, digits or ''-'',
            beginning and ending with a letter or digit'
          rule: size(self.metadata.name) <= 63 && self.metadata.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')
    served: true
    storage: true
    subresources:
      status: {}
