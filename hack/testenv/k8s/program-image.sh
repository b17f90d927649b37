#!/bin/bash
# program-image.sh SOURCES REF ARCHIVE: builds proxyfleet from a folder, and writes an image of it that a node can import. Unlike
# "make image" it needs no image builder. It builds as "make build" does, to share the build cache.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
CGO_ENABLED=0 go build -C "$1" -trimpath -o "$work/root/proxyfleet" ./cmd/proxyfleet
cd "$work"
tar -C root --owner=0 --group=0 --mode=a+rX -cf layer.tar .
jq -cn --arg layer "sha256:$(sha256sum layer.tar | cut -d' ' -f1)" --arg arch "$(go env GOARCH)" '{architecture: $arch, os: "linux",
	config: {User: "65532:65532", Entrypoint: ["/proxyfleet"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' >config.json
jq -cn --arg ref "$2" '[{Config: "config.json", RepoTags: [$ref], Layers: ["layer.tar"]}]' >manifest.json
tar -cf "$3" manifest.json config.json layer.tar
