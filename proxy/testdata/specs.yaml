# Specs and edits, good and bad, with the fields that a refusal names. Everything that judges specs is held to this one
# table: Validate and ValidateUpdate, and the schema of the Kubernetes object on a real API server. Where the schema names
# other fields, schemaFields has them; goOnly says why it cannot refuse a row at all.

valid:
- name: a rotating gateway
  spec: {mode: External, rotating: true, endpoint: {scheme: http, host: proxy.example, port: 3128}}
- name: managed, with nothing but what is required
  spec: {provider: lab}
- name: managed, with everything
  spec:
    mode: Managed
    provider: lab
    placement: {zone: europe-west1-b, machineType: e2-micro, image: debian-13, diskSizeGb: 10}
    cloudInit: {secretRef: {name: cloud.init, key: user-data.yaml}}
    credentials: {secretRef: {name: login, usernameKey: user, passwordKey: pass_word}}
    port: 8080
    attributes: {region: eu, tier: ""}
    maxLeases: 3
    healthCheck:
      url: http://target.example:8080/ok?x=1
      interval: 1s
      timeout: 500ms
      successThreshold: 2
      failureThreshold: 5
      expectedStatus: [200, 204, 599]
      tls: {serverName: other.example, insecureSkipVerify: true}
- name: managed, with inline user data
  spec: {provider: lab, cloudInit: {inline: "#cloud-config\n"}}
- name: managed, with the highest port
  spec: {provider: lab, port: 65535}
- name: a provider of 63 characters that are more bytes
  spec: {provider: äääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääää}
- name: external http
  spec: {mode: External, endpoint: {scheme: http, host: proxy.example, port: 3128}}
- name: external https, with a CA
  spec:
    mode: External
    endpoint:
      scheme: https
      host: 192.0.2.7
      port: 443
      tls:
        ca: &ca |
          -----BEGIN CERTIFICATE-----
          MIIBADCBs6ADAgECAgEBMAUGAytlcDAPMQ0wCwYDVQQDEwR0ZXN0MCAXDTI2MDEw
          MTAwMDAwMFoYDzIwNTYwMTAxMDAwMDAwWjAPMQ0wCwYDVQQDEwR0ZXN0MCowBQYD
          K2VwAyEA+J6mG5ZyYZEkfflLgbBTmiWkuzUwWQvQS9jJr70tc3KjMjAwMA8GA1Ud
          EwEB/wQFMAMBAf8wHQYDVR0OBBYEFKN7qO9tsYyavvv8MVv0B/sFq7A+MAUGAytl
          cANBALcmJLW7enfjDkRrSnVlFrn1R+EadOnv+pWHpORrtLO7V49bNsLx0YlkAINH
          wuhFXluwJXNUetBbJe0yAjHBhAY=
          -----END CERTIFICATE-----
        serverName: proxy.example
- name: external socks5h
  spec: {mode: External, endpoint: {scheme: socks5h, host: proxy.example, port: 1080}}
- name: external socks5 at an IPv6 address, with credentials
  spec:
    mode: External
    endpoint: {scheme: socks5, host: "2001:db8::1", port: 1080}
    credentials: {secretRef: {name: login}}
- name: external at a link-local address with a zone
  spec: {mode: External, endpoint: {scheme: http, host: "fe80::1%eth0", port: 1}}
- name: external at an IPv4 address in IPv6
  spec: {mode: External, endpoint: {scheme: http, host: "::ffff:192.0.2.7", port: 1}}
- name: external at a name with underscores and a final dot
  spec: {mode: External, endpoint: {scheme: http, host: _gw.Proxy.example., port: 65535}}
- name: a probe of an IPv6 address and the highest port
  spec: {provider: lab, healthCheck: {url: "https://[2001:db8::1]:65535/"}}
- name: a probe of a name in its ASCII form, with a blank that is escaped
  spec: {provider: lab, healthCheck: {url: "http://xn--mnchen-3ya.example?q=a%20b"}}
- name: a probe of the longest name
  spec: {provider: lab, healthCheck: {url: "http://aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa/"}}
- name: every field that may be empty, empty
  spec:
    mode: ""
    provider: lab
    placement: {zone: "", machineType: "", image: "", diskSizeGb: 0}
    credentials: {secretRef: {name: login, usernameKey: "", passwordKey: ""}}
    port: 0
    attributes: {}
    maxLeases: 0
    healthCheck:
      url: ""
      interval: 0s
      timeout: "0"
      successThreshold: 0
      failureThreshold: 0
      expectedStatus: []
      tls: {ca: "", serverName: "", insecureSkipVerify: false}
- name: every field that may be null, null
  spec:
    mode: null
    provider: lab
    placement: null
    cloudInit: null
    credentials: null
    port: null
    endpoint: null
    attributes: null
    maxLeases: null
    healthCheck: null
- name: null further down
  spec:
    provider: lab
    placement: {zone: null, machineType: null, image: null, diskSizeGb: null}
    cloudInit: {inline: "#!", secretRef: null}
    credentials: {secretRef: {name: login, usernameKey: null, passwordKey: null}}
    healthCheck:
      url: null
      interval: null
      timeout: null
      successThreshold: null
      failureThreshold: null
      expectedStatus: null
      tls: {ca: null, serverName: null, insecureSkipVerify: null}
- name: the largest numbers
  spec:
    provider: lab
    placement: {diskSizeGb: 9223372036854775807}
    maxLeases: 2147483647
    healthCheck: {interval: 2562047h47m16.854775807s, successThreshold: 2147483647, failureThreshold: 2147483647}
- name: a provider of 63 characters that are four bytes each
  spec: {provider: 😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀😀}
- name: attributes of 63 and 256 characters that are more bytes
  spec:
    provider: lab
    attributes: {äääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääää: ääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääää}
- name: 64 attributes
  spec:
    provider: lab
    attributes: {a0: x, a1: x, a2: x, a3: x, a4: x, a5: x, a6: x, a7: x, a8: x, a9: x, a10: x, a11: x, a12: x, a13: x, a14: x, a15: x, a16: x, a17: x, a18: x, a19: x, a20: x, a21: x, a22: x, a23: x, a24: x, a25: x, a26: x, a27: x, a28: x, a29: x, a30: x, a31: x, a32: x, a33: x, a34: x, a35: x, a36: x, a37: x, a38: x, a39: x, a40: x, a41: x, a42: x, a43: x, a44: x, a45: x, a46: x, a47: x, a48: x, a49: x, a50: x, a51: x, a52: x, a53: x, a54: x, a55: x, a56: x, a57: x, a58: x, a59: x, a60: x, a61: x, a62: x, a63: x}
- name: durations as Go writes and reads them
  spec: {provider: lab, healthCheck: {interval: +1h2m3.5s4ms5us6µs7μs8ns, timeout: .5s}}
- name: cloud-init from the keys and names that only few Secrets have
  spec: {provider: lab, cloudInit: {secretRef: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.b, key: .dot..ted-_}}}
- name: references of 253 characters
  spec: {provider: lab, cloudInit: {secretRef: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, key: KKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKKK}}}
- name: external, with what is for managed proxies left empty
  spec:
    mode: External
    provider: ""
    placement: {zone: "", diskSizeGb: 0}
    port: 0
    endpoint: {scheme: https, host: proxy.example, port: 443, tls: {}}
- name: external at a name of 253 characters
  spec: {mode: External, endpoint: {scheme: http, host: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, port: 1}}
- name: external at an IPv6 address that ends in two colons
  spec: {mode: External, endpoint: {scheme: http, host: "1:2:3:4:5:6:7::", port: 1}}
- name: external at an IPv4 address in IPv6, in full
  spec: {mode: External, endpoint: {scheme: http, host: "0:0:0:0:0:FFFF:C000:207", port: 1}}
- name: a probe of a URL with a scheme in capitals, a port with zeros and a fragment
  spec: {provider: lab, healthCheck: {url: "HTTPS://target.example:00443#a%20b"}}
- name: a probe of a URL with an empty port and signs that mean nothing where they are
  spec: {provider: lab, healthCheck: {url: "http://target.example:/@a:b?c=%zz@/?"}}
- name: a probe of an IPv6 address with a zone
  spec: {provider: lab, healthCheck: {url: "http://[fe80::1%25eth0]:80/"}}
- name: a probe of an IPv4 address in IPv6
  spec: {provider: lab, healthCheck: {url: "http://[::ffff:192.0.2.7]/"}}
- name: a probe of a URL of 2048 characters
  spec: {provider: lab, healthCheck: {url: "http://target.example/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"}}
- name: four probe URLs
  spec: {provider: lab, healthCheck: {url: "", urls: ["https://a.example", "http://b.example:8080/x", "http://[::1]", "http://d"]}}
- name: url beside empty urls
  spec: {provider: lab, healthCheck: {url: "https://a.example", urls: []}}

invalid:
- name: urls beside url
  spec: {provider: lab, healthCheck: {url: "http://a.example", urls: ["http://b.example"]}}
  fields: [spec.healthCheck.urls]
- name: a bracket in the middle of the host of url
  spec: {provider: lab, healthCheck: {url: "http://a[::1]"}}
  fields: [spec.healthCheck.url]
- name: a bracket in the middle of a host of urls
  spec: {provider: lab, healthCheck: {urls: ["http://a[::1]"]}}
  fields: [spec.healthCheck.urls]
- name: five urls
  spec: {provider: lab, healthCheck: {urls: ["http://a", "http://b", "http://c", "http://d", "http://e"]}}
  fields: [spec.healthCheck.urls]
- name: a URL twice in urls
  spec: {provider: lab, healthCheck: {urls: ["http://a", "http://a"]}}
  fields: [spec.healthCheck.urls]
- name: urls with an empty one
  spec: {provider: lab, healthCheck: {urls: ["http://a", ""]}}
  fields: [spec.healthCheck.urls]
- name: urls with a password
  spec: {provider: lab, healthCheck: {urls: ["http://a", "http://u:p@b"]}}
  fields: [spec.healthCheck.urls]
- name: urls with a blank
  spec: {provider: lab, healthCheck: {urls: ["http://a", "http://b/ c"]}}
  fields: [spec.healthCheck.urls]
- name: urls with port 0
  spec: {provider: lab, healthCheck: {urls: ["http://a", "http://b:0"]}}
  fields: [spec.healthCheck.urls]
- name: urls with a host that is not ASCII
  spec: {provider: lab, healthCheck: {urls: ["http://a", "http://ü.example"]}}
  fields: [spec.healthCheck.urls]
- name: nothing
  spec: {}
  fields: [spec.provider]
- name: unknown mode
  spec: {mode: Borrowed, provider: lab}
  fields: [spec.mode]
- name: a provider that is too long
  spec: {provider: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}
  fields: [spec.provider]
- name: negative disk
  spec: {provider: lab, placement: {diskSizeGb: -1}}
  fields: [spec.placement.diskSizeGb]
- name: port 70000
  spec: {provider: lab, port: 70000}
  fields: [spec.port]
- name: negative port
  spec: {provider: lab, port: -1}
  fields: [spec.port]
- name: managed with an endpoint
  spec: {provider: lab, endpoint: {scheme: http, host: proxy.example, port: 3128}}
  fields: [spec.endpoint]
- name: external without an endpoint
  spec: {mode: External}
  fields: [spec.endpoint]
- name: external with all that is for managed proxies
  spec:
    mode: External
    provider: lab
    placement: {zone: here}
    cloudInit: {inline: "#!"}
    port: 3128
    endpoint: {scheme: http, host: proxy.example, port: 3128}
  fields: [spec.provider, spec.placement, spec.cloudInit, spec.port]
- name: an endpoint with nothing in it
  spec: {mode: External, endpoint: {scheme: "", host: "", port: 0}}
  fields: [spec.endpoint.scheme, spec.endpoint.host, spec.endpoint.port]
- name: an endpoint of an unknown scheme, with a host that is a URL
  spec: {mode: External, endpoint: {scheme: ftp, host: "http://proxy.example", port: 70000}}
  fields: [spec.endpoint.scheme, spec.endpoint.host, spec.endpoint.port]
- name: an endpoint whose host has a port
  spec: {mode: External, endpoint: {scheme: http, host: "proxy.example:3128", port: 3128}}
  fields: [spec.endpoint.host]
- name: an endpoint whose host has brackets
  spec: {mode: External, endpoint: {scheme: http, host: "[2001:db8::1]", port: 3128}}
  fields: [spec.endpoint.host]
- name: an endpoint whose host has a user
  spec: {mode: External, endpoint: {scheme: http, host: "user:word@proxy.example", port: 3128}}
  fields: [spec.endpoint.host]
- name: an endpoint at nothing but colons
  spec: {mode: External, endpoint: {scheme: http, host: ":::", port: 3128}}
  fields: [spec.endpoint.host]
- name: an endpoint at an IPv6 address that is too long
  spec: {mode: External, endpoint: {scheme: http, host: "1:2:3:4:5:6:7:8:9", port: 3128}}
  fields: [spec.endpoint.host]
- name: an endpoint at a zone with a blank
  spec: {mode: External, endpoint: {scheme: http, host: "fe80::1%eth 0", port: 3128}}
  fields: [spec.endpoint.host]
- name: an endpoint at an IPv4 address with a zone
  spec: {mode: External, endpoint: {scheme: http, host: "192.0.2.7%eth0", port: 3128}}
  fields: [spec.endpoint.host]
- name: TLS on an http endpoint
  spec: {mode: External, endpoint: {scheme: http, host: proxy.example, port: 3128, tls: {insecureSkipVerify: true}}}
  fields: [spec.endpoint.tls]
- name: a CA that is no PEM
  spec: {mode: External, endpoint: {scheme: https, host: proxy.example, port: 443, tls: {ca: MIIB}}}
  fields: [spec.endpoint.tls.ca]
- name: a CA that would not be used
  spec:
    mode: External
    endpoint:
      scheme: https
      host: proxy.example
      port: 443
      tls: {ca: *ca, insecureSkipVerify: true}
  fields: [spec.endpoint.tls.insecureSkipVerify]
- name: cloud-init with neither
  spec: {provider: lab, cloudInit: {}}
  fields: [spec.cloudInit]
- name: cloud-init with both
  spec: {provider: lab, cloudInit: {inline: "#!", secretRef: {name: a, key: b}}}
  fields: [spec.cloudInit]
- name: a reference to no Secret and no key
  spec: {provider: lab, cloudInit: {secretRef: {name: "", key: ""}}}
  fields: [spec.cloudInit.secretRef.name, spec.cloudInit.secretRef.key]
- name: a reference that climbs out of a folder
  spec: {provider: lab, cloudInit: {secretRef: {name: ../other, key: ..}}}
  fields: [spec.cloudInit.secretRef.name, spec.cloudInit.secretRef.key]
- name: credentials with names that no Secret can have
  spec: {provider: lab, credentials: {secretRef: {name: Login, usernameKey: a/b, passwordKey: "c d"}}}
  fields:
  - spec.credentials.secretRef.name
  - spec.credentials.secretRef.usernameKey
  - spec.credentials.secretRef.passwordKey
- name: an attribute without a key
  spec: {provider: lab, attributes: {"": x}}
  fields: [spec.attributes]
- name: an attribute whose key is too long
  spec: {provider: lab, attributes: {aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa: x}}
  fields: [spec.attributes]
- name: negative leases
  spec: {provider: lab, maxLeases: -1}
  fields: [spec.maxLeases]
- name: a health check with every number wrong
  spec:
    provider: lab
    healthCheck:
      url: ftp://target.example
      interval: 999ms
      timeout: -1s
      successThreshold: -1
      failureThreshold: -1
      expectedStatus: [200, 199, 600]
      tls: {ca: none}
  fields:
  - spec.healthCheck.url
  - spec.healthCheck.interval
  - spec.healthCheck.timeout
  - spec.healthCheck.successThreshold
  - spec.healthCheck.failureThreshold
  - spec.healthCheck.expectedStatus
  - spec.healthCheck.tls.ca
- name: a probe of a URL without a host
  spec: {provider: lab, healthCheck: {url: "http://:80/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a path
  spec: {provider: lab, healthCheck: {url: /generate_204}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a password
  spec: {provider: lab, healthCheck: {url: "http://user:word@target.example/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with port 0
  spec: {provider: lab, healthCheck: {url: "http://target.example:0/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with port 65536
  spec: {provider: lab, healthCheck: {url: "http://target.example:65536/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a port that is no number
  spec: {provider: lab, healthCheck: {url: "http://target.example:http/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a name that is not ASCII
  spec: {provider: lab, healthCheck: {url: "http://münchen.example/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a name that is not ASCII, escaped
  spec: {provider: lab, healthCheck: {url: "http://m%C3%BCnchen.example/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a name of 254 bytes
  spec: {provider: lab, healthCheck: {url: "http://aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a host that is no name
  spec: {provider: lab, healthCheck: {url: "http://a!b.example/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with an IPv6 zone with a blank
  spec: {provider: lab, healthCheck: {url: "http://[fe80::1%25eth%200]/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a blank in its query
  spec: {provider: lab, healthCheck: {url: "http://target.example/?q=a b"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a blank in its path
  spec: {provider: lab, healthCheck: {url: "http://target.example/a b"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a blank at its end
  spec: {provider: lab, healthCheck: {url: "http://target.example/ "}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a control character
  spec: {provider: lab, healthCheck: {url: "http://target.example/\u0085"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a line break
  spec: {provider: lab, healthCheck: {url: "http://target.example/?a\nHost: other"}}
  fields: [spec.healthCheck.url]
- name: 65 attributes
  spec:
    provider: lab
    attributes: {a0: x, a1: x, a2: x, a3: x, a4: x, a5: x, a6: x, a7: x, a8: x, a9: x, a10: x, a11: x, a12: x, a13: x, a14: x, a15: x, a16: x, a17: x, a18: x, a19: x, a20: x, a21: x, a22: x, a23: x, a24: x, a25: x, a26: x, a27: x, a28: x, a29: x, a30: x, a31: x, a32: x, a33: x, a34: x, a35: x, a36: x, a37: x, a38: x, a39: x, a40: x, a41: x, a42: x, a43: x, a44: x, a45: x, a46: x, a47: x, a48: x, a49: x, a50: x, a51: x, a52: x, a53: x, a54: x, a55: x, a56: x, a57: x, a58: x, a59: x, a60: x, a61: x, a62: x, a63: x, a64: x}
  fields: [spec.attributes]
- name: an attribute that is too long
  spec:
    provider: lab
    attributes: {tier: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}
  fields: [spec.attributes.tier]
  schemaFields: [spec.attributes]
- name: leases that are more than their number holds, by their sign
  spec: {provider: lab, maxLeases: -2147483648}
  fields: [spec.maxLeases]
- name: an endpoint without a scheme, host and port
  spec: {mode: External, endpoint: {}}
  fields: [spec.endpoint.scheme, spec.endpoint.host, spec.endpoint.port]
- name: an endpoint at port 0
  spec: {mode: External, endpoint: {scheme: http, host: proxy.example, port: 0}}
  fields: [spec.endpoint.port]
- name: an endpoint at port 65536
  spec: {mode: External, endpoint: {scheme: http, host: proxy.example, port: 65536}}
  fields: [spec.endpoint.port]
- name: external with cloud-init that is empty
  spec:
    mode: External
    cloudInit: {}
    endpoint: {scheme: http, host: proxy.example, port: 3128}
  fields: [spec.cloudInit]
- name: a Managed proxy that rotates
  spec: {provider: cloud, rotating: true}
  fields: [spec.rotating]
- name: empty TLS on a socks5 endpoint
  spec: {mode: External, endpoint: {scheme: socks5, host: proxy.example, port: 3128, tls: {}}}
  fields: [spec.endpoint.tls]
- name: an endpoint at a name of 254 characters
  spec: {mode: External, endpoint: {scheme: http, host: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, port: 1}}
  fields: [spec.endpoint.host]
- name: an endpoint at an address with a zone that is too long
  spec: {mode: External, endpoint: {scheme: http, host: "fe80::1%aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", port: 1}}
  fields: [spec.endpoint.host]
- name: an endpoint at an IPv6 address with an empty zone
  spec: {mode: External, endpoint: {scheme: http, host: "fe80::1%", port: 1}}
  fields: [spec.endpoint.host]
- name: an endpoint at an IPv4 address in IPv6 that is none
  spec: {mode: External, endpoint: {scheme: http, host: "::ffff:192.0.2.256", port: 1}}
  fields: [spec.endpoint.host]
- name: an endpoint whose host ends with a line break
  spec: {mode: External, endpoint: {scheme: http, host: "proxy.example\n", port: 1}}
  fields: [spec.endpoint.host]
- name: a CA that begins like PEM
  spec:
    mode: External
    endpoint:
      scheme: https
      host: proxy.example
      port: 443
      tls: {ca: "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"}
  fields: [spec.endpoint.tls.ca]
  goOnly: a schema cannot parse a certificate
- name: a CA of the target that begins like PEM
  spec: {provider: lab, healthCheck: {tls: {ca: "-----BEGIN CERTIFICATE-----\n"}}}
  fields: [spec.healthCheck.tls.ca]
  goOnly: a schema cannot parse a certificate
- name: a CA of the target that would not be used
  spec: {provider: lab, healthCheck: {tls: {ca: *ca, insecureSkipVerify: true}}}
  fields: [spec.healthCheck.tls.insecureSkipVerify]
- name: cloud-init that is an empty text
  spec: {provider: lab, cloudInit: {inline: ""}}
  fields: [spec.cloudInit]
- name: a reference without a key
  spec: {provider: lab, cloudInit: {secretRef: {name: a}}}
  fields: [spec.cloudInit.secretRef.key]
- name: a reference to a name that is too long
  spec: {provider: lab, cloudInit: {secretRef: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa, key: b}}}
  fields: [spec.cloudInit.secretRef.name]
- name: a reference to a key that is too long
  spec: {provider: lab, cloudInit: {secretRef: {name: a, key: kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk}}}
  fields: [spec.cloudInit.secretRef.key]
- name: a key that no Secret can have
  spec: {provider: lab, cloudInit: {secretRef: {name: a, key: ..data}}}
  fields: [spec.cloudInit.secretRef.key]
- name: a name that begins with a dot
  spec: {provider: lab, cloudInit: {secretRef: {name: .a, key: b}}}
  fields: [spec.cloudInit.secretRef.name]
- name: credentials without a reference
  spec: {provider: lab, credentials: {}}
  fields: [spec.credentials.secretRef.name]
  schemaFields: [spec.credentials.secretRef]
- name: credentials without a name
  spec: {provider: lab, credentials: {secretRef: {}}}
  fields: [spec.credentials.secretRef.name]
- name: credentials with a name that is too long
  spec: {provider: lab, credentials: {secretRef: {name: aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa}}}
  fields: [spec.credentials.secretRef.name]
- name: credentials with a user's key that is too long
  spec: {provider: lab, credentials: {secretRef: {name: a, usernameKey: kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk}}}
  fields: [spec.credentials.secretRef.usernameKey]
- name: credentials with a password's key that is too long
  spec: {provider: lab, credentials: {secretRef: {name: a, passwordKey: kkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkkk}}}
  fields: [spec.credentials.secretRef.passwordKey]
- name: an interval that is hardly too short
  spec: {provider: lab, healthCheck: {interval: 999999999ns}}
  fields: [spec.healthCheck.interval]
- name: a status code that is not final
  spec: {provider: lab, healthCheck: {expectedStatus: [199]}}
  fields: [spec.healthCheck.expectedStatus]
- name: a status code that is none
  spec: {provider: lab, healthCheck: {expectedStatus: [200, 600]}}
  fields: [spec.healthCheck.expectedStatus]
- name: a status code that is null
  spec: {provider: lab, healthCheck: {expectedStatus: [null]}}
  fields: [spec.healthCheck.expectedStatus]
- name: a probe of a URL that is too long
  spec: {provider: lab, healthCheck: {url: "http://target.example/aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a path that no server can be asked for
  spec: {provider: lab, healthCheck: {url: "http://target.example/%zz"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a fragment that cannot be read
  spec: {provider: lab, healthCheck: {url: "http://target.example/#%zz"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a blank that is not ASCII
  spec: {provider: lab, healthCheck: {url: "http://target.example/a\u00A0b"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a user of no name
  spec: {provider: lab, healthCheck: {url: "http://@target.example/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with two ports
  spec: {provider: lab, healthCheck: {url: "http://target.example:80:80/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with a port that is far too large
  spec: {provider: lab, healthCheck: {url: "http://target.example:99999999999999999999/"}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL with neither scheme nor path
  spec: {provider: lab, healthCheck: {url: target.example}}
  fields: [spec.healthCheck.url]
- name: a probe of a URL that is opaque
  spec: {provider: lab, healthCheck: {url: "http:target.example"}}
  fields: [spec.healthCheck.url]
- name: a problem in every part
  spec:
    provider: ""
    port: -1
    endpoint: {scheme: http, host: proxy.example, port: 3128}
    cloudInit: {}
    credentials: {secretRef: {name: ""}}
    maxLeases: -1
    healthCheck: {interval: -1s}
  fields:
  - spec.provider
  - spec.port
  - spec.endpoint
  - spec.cloudInit
  - spec.credentials.secretRef.name
  - spec.maxLeases
  - spec.healthCheck.interval

# What no spec can be read from: documents that do not fit the fields.
malformed:
- name: an unknown field
  spec: {provider: lab, colour: red}
  fields: [spec.colour]
- name: a field in other letters
  spec: {provider: lab, maxleases: 3}
  fields: [spec.maxleases]
- name: an unknown field further down
  spec: {provider: lab, healthCheck: {tls: {certificate: x}}}
  fields: [spec.healthCheck.tls.certificate]
- name: no spec
  spec: null
  fields: [spec.provider]
  schemaFields: [spec]
- name: a spec that is a text
  spec: lab
  fields: [spec]
- name: a spec that is a list
  spec: [lab]
  fields: [spec]
- name: texts that are none
  spec: {provider: 5, placement: {zone: true, image: [a], machineType: {}}, cloudInit: {inline: 1.5}}
  fields: [spec.provider, spec.placement.zone, spec.placement.image, spec.placement.machineType, spec.cloudInit.inline]
- name: numbers that are none
  spec: {provider: lab, placement: {diskSizeGb: "1"}, port: "3128", maxLeases: true}
  fields: [spec.placement.diskSizeGb, spec.port, spec.maxLeases]
- name: numbers that are not whole
  spec: {provider: lab, placement: {diskSizeGb: 0.5}, port: 3128.5, maxLeases: 1e-9}
  fields: [spec.placement.diskSizeGb, spec.port, spec.maxLeases]
- name: numbers that are too large
  spec: {provider: lab, port: 4294967297, maxLeases: 2147483648, healthCheck: {successThreshold: 2147483648, failureThreshold: 1e20}}
  fields: [spec.port, spec.maxLeases, spec.healthCheck.successThreshold, spec.healthCheck.failureThreshold]
- name: a threshold of successes that is too large for its number
  spec: {provider: lab, healthCheck: {successThreshold: 2147483648}}
  fields: [spec.healthCheck.successThreshold]
- name: a threshold of failures that is too large for its number
  spec: {provider: lab, healthCheck: {failureThreshold: 2147483648}}
  fields: [spec.healthCheck.failureThreshold]
- name: a disk that is too large for its number
  spec: {provider: lab, placement: {diskSizeGb: 9223372036854775808}}
  fields: [spec.placement.diskSizeGb]
- name: a truth that is none
  spec: {provider: lab, healthCheck: {tls: {insecureSkipVerify: "true"}}}
  fields: [spec.healthCheck.tls.insecureSkipVerify]
- name: objects that are none
  spec: {provider: lab, placement: here, cloudInit: "#!", credentials: [a], healthCheck: {tls: true}, attributes: [a]}
  fields: [spec.placement, spec.cloudInit, spec.credentials, spec.healthCheck.tls, spec.attributes]
- name: lists that are none
  spec: {provider: lab, healthCheck: {expectedStatus: 200}}
  fields: [spec.healthCheck.expectedStatus]
- name: an attribute that is a number
  spec: {provider: lab, attributes: {tier: 1}}
  fields: [spec.attributes.tier]
- name: durations without a unit
  spec: {provider: lab, healthCheck: {interval: "30", timeout: 10}}
  fields: [spec.healthCheck.interval, spec.healthCheck.timeout]
- name: durations that are none
  spec: {provider: lab, healthCheck: {interval: "", timeout: soon}}
  fields: [spec.healthCheck.interval, spec.healthCheck.timeout]
- name: durations in units that Go does not have
  spec: {provider: lab, healthCheck: {interval: 1d, timeout: 10 s}}
  fields: [spec.healthCheck.interval, spec.healthCheck.timeout]
- name: durations that are too long for their number
  spec: {provider: lab, healthCheck: {interval: 2562048h, timeout: 99999999999999999999s}}
  fields: [spec.healthCheck.interval, spec.healthCheck.timeout]

edits:
- name: nothing
  old: {provider: lab}
  new: {provider: lab}
- name: the default mode spelled out
  old: {provider: lab}
  new: {mode: Managed, provider: lab}
- name: the mode left empty
  old: {mode: Managed, provider: lab}
  new: {mode: "", provider: lab}
- name: the mode null
  old: {mode: Managed, provider: lab}
  new: {mode: null, provider: lab}
- name: all that may go
  old: {provider: lab, placement: {zone: b}, port: 1, attributes: {a: b}, maxLeases: 1, healthCheck: {timeout: 1s}}
  new: {provider: lab}
- name: everything but the mode
  old: {provider: lab}
  new: {provider: other, placement: {zone: b}, port: 1, attributes: {a: b}, maxLeases: 1, healthCheck: {timeout: 1s}}
- name: another endpoint
  old: {mode: External, endpoint: {scheme: http, host: a.example, port: 1}}
  new: {mode: External, endpoint: {scheme: https, host: b.example, port: 2}}
- name: managed to external
  old: {provider: lab}
  new: {mode: External, endpoint: {scheme: http, host: proxy.example, port: 3128}}
  fields: [spec.mode]
- name: external to managed
  old: {mode: External, endpoint: {scheme: http, host: proxy.example, port: 3128}}
  new: {provider: lab}
  fields: [spec.mode]
