#!/bin/bash
# Prints the licenses and notices of all that the program links for GOOS and GOARCH. It fails on a license that go-licenses does not know.
set -euo pipefail
cd "$(dirname "$0")/../.."
GOROOT=$(go env GOROOT) # without it, a go-licenses that is built with -trimpath takes every package for the standard library
export GOROOT CGO_ENABLED=0 LC_ALL=C
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
saved=$work/saved

if ! "${GO_LICENSES:-go-licenses}" save ./cmd/proxyfleet --save_path "$saved" 2>"$work/log"; then
	cat "$work/log" >&2 # otherwise it has only warnings about assembly files
	exit 1
fi
rm -r "${saved:?}/$(go list -m)"

# go-licenses leaves out the standard library, patent grants, and second licenses such as LICENSE.libyaml.
{
	echo "go $GOROOT"
	go list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}} {{.Dir}}{{end}}{{end}}' ./cmd/proxyfleet | sort -u
} | while read -r module dir; do
	mkdir -p "$saved/$module"
	find "$dir/" -maxdepth 1 -type f \( -name 'LICENSE*' -o -name 'NOTICE*' -o -name PATENTS \) -exec cp -f -t "$saved/$module" {} +
done
if [[ ! -e $saved/go/LICENSE ]]; then
	echo "release: $GOROOT has no LICENSE: use a Go from https://go.dev/dl" >&2
	exit 1
fi

echo 'proxyfleet includes the following software. Each heading names a Go package, and a file that comes with it.'
cd "$saved"
find . -type f -printf '%P\0' | sort -z | xargs -0 tail --verbose --lines +1 | sed '1i\\'
