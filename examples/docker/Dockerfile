# A crawler that runs under "proxyfleet run". See docs/guides/deployment.md.
ARG PROXYFLEET_IMAGE=proxyfleet:dev
FROM ${PROXYFLEET_IMAGE} AS binary

FROM python:3.13-slim
COPY --from=binary /proxyfleet /usr/local/bin/proxyfleet
WORKDIR /app
COPY crawl.py .
USER 65532:65532

# Keep bans and learned paces on the volume, next to the proxy list.
ENV XDG_CACHE_HOME=/data/cache
ENTRYPOINT ["proxyfleet", "run", "--proxies", "/data/proxies.txt", "--"]
CMD ["python3", "crawl.py"]
