# Crawlers that share one gateway. See docs/guides/deployment.md.
services:
  gateway:
    image: ${PROXYFLEET_IMAGE:-proxyfleet:dev}
    command:
      - run
      - --proxies=/data/proxies.txt
      - --listen=:8090
      - --gateway-listen=:8888
      - --gateway-inspect=*
    environment:
      PROXYFLEET_TOKEN: ${PROXYFLEET_TOKEN:?generate one with openssl rand -hex 32}
    # The gateway writes its state and CA key next to the proxy list.
    user: ${DATA_OWNER:?set it to the user ID that owns ./data}
    volumes:
      - ./data:/data
    ports:
      - 127.0.0.1:8090:8090
    healthcheck:
      test: [CMD, /proxyfleet, get, targets]
      interval: 5s
      start_period: 30s
    restart: unless-stopped

  crawler:
    build:
      context: .
      args:
        PROXYFLEET_IMAGE: ${PROXYFLEET_IMAGE:-proxyfleet:dev}
    depends_on:
      gateway:
        condition: service_healthy
    init: true
    environment:
      PROXYFLEET_SERVER: http://gateway:8090
      PROXYFLEET_TOKEN: ${PROXYFLEET_TOKEN}
      http_proxy: http://crawler:${PROXYFLEET_TOKEN}@gateway:8888
      https_proxy: http://crawler:${PROXYFLEET_TOKEN}@gateway:8888
      # Other clients read other variables: see docs/guides/clients.md.
      SSL_CERT_FILE: /tmp/ca.pem
      REQUESTS_CA_BUNDLE: /tmp/ca.pem
    # Override the image's entrypoint, which would start a separate fleet.
    entrypoint:
      - sh
      - -ec
      - |
        proxyfleet ca > /tmp/ca.pem
        cat /etc/ssl/certs/ca-certificates.crt >> /tmp/ca.pem
        exec python3 crawl.py
