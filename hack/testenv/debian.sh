#!/bin/bash
# Prints the path of a tar archive with a minimal Debian that boots with systemd. It is built once, as root, into the user's cache.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache}/proxyfleet-testenv
archive=$cache/debian-$(sha256sum <"$0" | cut -c-16).tar
mkdir -p "$cache"
exec 9>"$cache/debian-lock"
flock 9
if [[ ! -e $archive ]]; then
	mmdebstrap --quiet --variant=apt --format=tar --include=systemd,passwd,ca-certificates,curl bookworm "$archive.new" >&2
	mv "$archive.new" "$archive"
fi
echo "$archive"
