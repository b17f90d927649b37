# The image of proxyfleet: one static program, its licenses and the roots it trusts. `make image` puts them where this finds them.
FROM scratch
COPY bin/image/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt
COPY bin/image/LICENSE bin/image/THIRD_PARTY_NOTICES /licenses/
COPY bin/image/proxyfleet /proxyfleet
USER 65532:65532
ENTRYPOINT ["/proxyfleet"]
