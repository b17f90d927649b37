#!/bin/bash
# newest.sh COMMAND…: runs a command whose test clusters have the newest Kubernetes of conda-forge.
set -euo pipefail
if ! command -v micromamba >/dev/null; then
	echo "the newest Kubernetes is not tried: install micromamba" >&2
	[[ ${CI:-} != true ]]
	exit
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
micromamba create --yes --quiet --prefix "$work/env" --override-channels --channel conda-forge \
	kubernetes-server kubernetes-node kubernetes-client etcd
export KUBEBUILDER_ASSETS=$work/env/bin
"$KUBEBUILDER_ASSETS/kube-apiserver" --version
"$@"
