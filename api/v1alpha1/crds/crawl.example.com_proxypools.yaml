---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: proxypools.crawl.example.com
spec:
  group: crawl.example.com
  names:
    categories:
    - proxyfleet
    kind: ProxyPool
    listKind: ProxyPoolList
    plural: proxypools
    shortNames:
    - pxp
    singular: proxypool
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.desired
      name: Desired
      type: integer
    - jsonPath: .status.ready
      name: Ready
      type: integer
    - jsonPath: .spec.maxInstances
      name: Max
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Limited")].status
      name: Limited
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.next
      name: Next
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: ProxyPool declares many Managed proxies, and owns their Proxy
          objects.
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
            description: Spec is what a pool is declared to be.
            properties:
              createsPerHour:
                description: |-
                  CreatesPerHour limits the new instances within any hour. Attempts that yield no instance count once. Defaults to three times
                  MaxInstances, and at least 20.
                format: int32
                maximum: 2147483647
                minimum: 0
                type: integer
              demand:
                description: Demand autoscales the pool with its leases. An empty
                  object turns it on. Defaults to off.
                properties:
                  free:
                    description: Free is the percentage of the capacity that is kept
                      free. Defaults to 20.
                    format: int32
                    maximum: 90
                    minimum: 0
                    type: integer
                  growOnPace:
                    description: |-
                      GrowOnPace adds members while clients wait for a site's per-address rate limit, and keeps those that bring more pages.
                      Defaults to false: the pool then only reports that it is limited.
                    type: boolean
                  settle:
                    description: Settle is the delay before scaling down. Defaults
                      to 10m.
                    type: string
                    x-kubernetes-validations:
                    - message: must be a positive duration, such as 10m
                      rule: duration(self) >= duration('0s')
                type: object
              drainTimeout:
                description: DrainTimeout is how long a leaving member waits for its
                  open leases. Keep it above a third of their TTL. Defaults to 5m.
                type: string
                x-kubernetes-validations:
                - message: must be a positive duration, such as 5m
                  rule: duration(self) >= duration('0s')
              maxAge:
                description: MaxAge makes each member due for replacement at 80 to
                  100 % of this age. Defaults to none.
                type: string
                x-kubernetes-validations:
                - message: must be a positive duration, such as 24h
                  rule: duration(self) >= duration('0s')
              maxInstances:
                description: MaxInstances limits the members, including those that
                  are draining or being deleted. Required.
                format: int32
                maximum: 2000
                minimum: 1
                type: integer
              minAge:
                description: |-
                  MinAge is the age below which neither shrinking, MaxAge nor a ban removes a member. Use it where each started hour is billed.
                  Defaults to none.
                type: string
                x-kubernetes-validations:
                - message: must be a positive duration, such as 55m
                  rule: duration(self) >= duration('0s')
              paused:
                description: Paused stops all changes of members, unless the pool
                  is deleted. Defaults to false.
                type: boolean
              replaceOnBan:
                description: ReplaceOnBan replaces members that a target keeps banning.
                  Defaults to off.
                properties:
                  after:
                    description: After is the number of consecutive cooldowns for
                      a ban. Defaults to 2.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  targets:
                    description: Targets are the exact names of the targets whose
                      bans count. Required.
                    items:
                      pattern: ^[^*]+$
                      type: string
                    minItems: 1
                    type: array
                required:
                - targets
                type: object
              replicas:
                description: Replicas is the number of members, or their minimum with
                  Demand. Defaults to the current value, initially 1.
                format: int32
                maximum: 1000
                minimum: 0
                type: integer
              template:
                description: Template is the spec of each member, without mode and
                  endpoint. Required.
                properties:
                  attributes:
                    additionalProperties:
                      type: string
                    description: 'Attributes are what selectors match: at most 64,
                      with keys of 1 to 63 characters and values of at most 256.'
                    maxProperties: 64
                    type: object
                    x-kubernetes-validations:
                    - message: must have keys of 1 to 63 characters
                      rule: self.all(k, k != '' && size(k) <= 63)
                    - message: must have values of at most 256 characters
                      rule: self.all(k, size(self[k]) <= 256)
                  cloudInit:
                    description: CloudInit is the user data of the instance, given
                      in one of two ways. Managed only.
                    properties:
                      inline:
                        description: Inline is the user data itself. It is visible
                          to every reader of the proxy.
                        type: string
                      secretRef:
                        description: 'SecretRef names a Secret in the proxy''s namespace
                          that is labelled crawl.example.com/cloud-init: "true".'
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
                    type: object
                    x-kubernetes-validations:
                    - message: must have exactly one of inline and secretRef
                      rule: (has(self.inline) && self.inline != '') != has(self.secretRef)
                  credentials:
                    description: Credentials are the proxy's user name and password.
                      Defaults to none.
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
                  endpoint:
                    description: Endpoint is where an External proxy listens; required
                      there and forbidden elsewhere.
                    properties:
                      host:
                        description: Host is a DNS name in ASCII or an IP address,
                          without brackets.
                        maxLength: 253
                        type: string
                      port:
                        description: Port is the TCP port.
                        format: int32
                        maximum: 65535
                        minimum: 1
                        type: integer
                      scheme:
                        description: Scheme is http, https, socks5, or socks5h, with
                          which the proxy resolves names.
                        enum:
                        - http
                        - https
                        - socks5
                        - socks5h
                        type: string
                      tls:
                        description: TLS is how the certificate of an https proxy
                          is verified. https only. Defaults to the system's roots.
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
                    required:
                    - host
                    - port
                    - scheme
                    type: object
                    x-kubernetes-validations:
                    - fieldPath: .host
                      message: must be a host name or an IP address, without scheme,
                        user, port or brackets
                      rule: self.host.matches('^[A-Za-z0-9_]([-A-Za-z0-9_.]*[A-Za-z0-9_.])?$')
                        || self.host.matches('^[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9._-]+)?$')
                        && isIP(self.host.split('%')[0].lowerAscii().replace(':ffff:',
                        ':fffe:'))
                    - fieldPath: .tls
                      message: is for scheme https only
                      rule: '!has(self.tls) || self.scheme == ''https'''
                  fallback:
                    description: |-
                      Fallback marks a proxy that serves a target only while all regular proxies are refused by it or unhealthy. A pool with it
                      cannot follow demand. Defaults to false.
                    type: boolean
                  healthCheck:
                    description: HealthCheck says how the proxy is probed. Its fields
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
                    default: 10
                    description: MaxLeases is the maximum number of concurrent leases.
                      Defaults to 10.
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  mode:
                    default: Managed
                    description: Mode is Managed if the fleet creates the proxy, or
                      External if it already exists. It cannot be changed. Defaults
                      to Managed.
                    enum:
                    - Managed
                    - External
                    - ""
                    type: string
                    x-kubernetes-validations:
                    - message: cannot change; delete the proxy and declare it anew
                      rule: (self == 'External') == (oldSelf == 'External')
                  placement:
                    description: Placement says where and on what the instance runs.
                      Managed only; each provider says what it needs.
                    properties:
                      diskSizeGb:
                        description: DiskSizeGb is the size of the boot disk in GiB.
                        format: int64
                        minimum: 0
                        type: integer
                      image:
                        description: Image is what the machine boots.
                        type: string
                      machineType:
                        description: MachineType is the provider's name for the size
                          of a machine.
                        type: string
                      zone:
                        description: Zone is a zone of a cloud, a node of Proxmox
                          VE, or the name of a libvirt host.
                        type: string
                    type: object
                  port:
                    description: Port is where the proxy of an instance listens. Managed
                      only. Defaults to 3128.
                    format: int32
                    maximum: 65535
                    minimum: 0
                    type: integer
                  provider:
                    description: Provider is the name of a configured provider. Managed
                      only, and required there. An edit replaces the instance.
                    maxLength: 63
                    type: string
                  rotating:
                    description: |-
                      Rotating marks a vendor's endpoint that uses a different address for each request. Bans start no cooldown for it, and placeholders
                      such as "{id}" and "{country}" in its login are filled in for each lease. External only. Defaults to false.
                    type: boolean
                type: object
                x-kubernetes-validations:
                - fieldPath: .provider
                  message: 'is required: the name of a configured provider'
                  rule: self.mode == 'External' || has(self.provider) && self.provider
                    != ''
                - fieldPath: .endpoint
                  message: 'is for mode External only: a Managed proxy gets its endpoint
                    from its provider'
                  rule: self.mode == 'External' || !has(self.endpoint)
                - fieldPath: .endpoint
                  message: is required in mode External
                  rule: self.mode != 'External' || has(self.endpoint)
                - fieldPath: .provider
                  message: 'is for mode Managed only: an External proxy exists already'
                  rule: self.mode != 'External' || !has(self.provider) || self.provider
                    == ''
                - fieldPath: .placement
                  message: 'is for mode Managed only: an External proxy exists already'
                  rule: self.mode != 'External' || !has(self.placement) || self.placement.?zone.orValue('')
                    == '' && self.placement.?machineType.orValue('') == '' && self.placement.?image.orValue('')
                    == '' && self.placement.?diskSizeGb.orValue(0) == 0
                - fieldPath: .cloudInit
                  message: 'is for mode Managed only: an External proxy exists already'
                  rule: self.mode != 'External' || !has(self.cloudInit)
                - fieldPath: .port
                  message: 'is for mode Managed only: an External proxy exists already'
                  rule: self.mode != 'External' || !has(self.port) || self.port ==
                    0
                - fieldPath: .rotating
                  message: 'is for mode External only: a Managed proxy has one address'
                  rule: self.mode == 'External' || !has(self.rotating) || !self.rotating
              zones:
                description: Zones are the zones to spread members across. A new member
                  goes to the emptiest. Defaults to the zone of the template.
                items:
                  minLength: 1
                  type: string
                maxItems: 256
                type: array
                x-kubernetes-list-type: set
            required:
            - maxInstances
            - template
            type: object
            x-kubernetes-validations:
            - fieldPath: .replicas
              message: must not exceed maxInstances
              rule: '!has(self.replicas) || self.replicas <= self.maxInstances'
            - fieldPath: .template.mode
              message: 'must be left out: members are Managed'
              rule: self.template.mode != 'External'
            - fieldPath: .minAge
              message: must not exceed maxAge
              rule: '!has(self.minAge) || !has(self.maxAge) || duration(self.maxAge)
                == duration(''0s'') || duration(self.minAge) <= duration(self.maxAge)'
          status:
            default:
              observedGeneration: 0
            description: Status is what the fleet knows of the pool. The object also
              has status.selector, for the scale subresource.
            properties:
              bans:
                description: BanSeries is a series of replacements after bans.
                properties:
                  refused:
                    description: Refused counts the former members that were made
                      during the series, and banned too.
                    type: integer
                  since:
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                    type: string
                  trial:
                    description: Trial is the UID of the one member that gets a new
                      address because all were banned.
                    type: string
                  until:
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                    type: string
                type: object
              conditions:
                description: Conditions are Limited and Ready, and Reconciling or
                  Stalled until the members are as the spec says.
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
              creates:
                description: Creates are those of the last hour, oldest first.
                items:
                  description: Creates counts the creates of one minute.
                  properties:
                    count:
                      type: integer
                    until:
                      description: Until is when they stop counting towards CreatesPerHour.
                      format: date-time
                      pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                      type: string
                  required:
                  - count
                  - until
                  type: object
                type: array
              desired:
                description: Desired is the number of members that the pool aims at.
                type: integer
              due:
                description: Due is the number of members that await their replacement.
                type: integer
              lastReplicas:
                description: LastReplicas is spec.replicas as of the last pass. It
                  stays in force if an edit in a cluster removes that field.
                format: int32
                type: integer
              leaving:
                description: Leaving is the number of members that are draining or
                  being deleted.
                type: integer
              next:
                description: Next says what happens next, for people.
                type: string
              observedGeneration:
                description: ObservedGeneration is the generation of the spec that
                  the last pass saw.
                format: int64
                type: integer
              proven:
                description: Proven is the hash of the last template that had a Ready
                  member.
                type: string
              ready:
                description: Ready is the number of members that can be leased.
                type: integer
              replicas:
                description: Replicas is the number of members that are neither draining
                  nor being deleted.
                type: integer
              reserved:
                description: Reserved are the creates that are set aside for the successors
                  of members.
                items:
                  description: Reservation sets a create aside, from the decision
                    to replace a working instance until its successor is created.
                  properties:
                    since:
                      format: date-time
                      pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                      type: string
                    uid:
                      description: UID is that of the member.
                      type: string
                  required:
                  - since
                  - uid
                  type: object
                type: array
              resting:
                description: Resting are the zones whose last create found no capacity,
                  or kept failing.
                items:
                  description: Rest is a time in which a zone gets no new members.
                    After it the zone gets one, and more when that runs.
                  properties:
                    for:
                      type: string
                    since:
                      format: date-time
                      pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                      type: string
                    zone:
                      type: string
                  required:
                  - for
                  - since
                  type: object
                type: array
              sizing:
                description: Sizing says why a pool has its size. Its figures are
                  a few seconds old.
                properties:
                  banned:
                    description: Banned is the number of members that a target has
                      banned.
                    type: integer
                  cause:
                    description: Cause says what sets the desired number of members,
                      for people.
                    type: string
                  idle:
                    description: Idle is the number of leases that only keep a session
                      or a connection.
                    type: integer
                  since:
                    description: Since is when the figures last changed.
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                    type: string
                  waiting:
                    description: Waiting is the number of requests that wait for capacity.
                      Only a pool with demand counts them.
                    type: integer
                  waitingForPace:
                    description: WaitingForPace is the number of requests that wait
                      for what a site allows each address. Only a pool with demand
                      counts them.
                    type: integer
                  working:
                    description: Working is the number of leases that carry requests.
                    type: integer
                type: object
              usage:
                description: Usage sums up how long the instances of a pool have existed.
                properties:
                  instances:
                    description: Instances is their number from Since on.
                    type: integer
                  seconds:
                    description: Seconds is the sum until Since.
                    format: int64
                    type: integer
                  since:
                    format: date-time
                    pattern: ^[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}Z$
                    type: string
                type: object
            type: object
            x-kubernetes-preserve-unknown-fields: true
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
      scale:
        labelSelectorPath: .status.selector
        specReplicasPath: .spec.replicas
        statusReplicasPath: .status.replicas
      status: {}
