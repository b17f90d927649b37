#!/bin/bash
# test.sh test|test-backends [FLAG…]: runs one of the two halves of the tests with some flags of go test, and prints its slowest packages.
#
# Each package is in exactly one half, because the first is what the list of backends leaves. Both run their packages in the same way.
set -euo pipefail
cd "$(dirname "$0")/.."

# The packages of "make test-backends". go test starts them in this order: the first run while Kubernetes is compiled, and the longest
# of the others do not come last.
backends=(
	# These drive the program or other crawlers from outside. The crawl of examples/crawler stays in "make test".
	./internal/tests/{guides,traffic,scale} ./examples/{scrapy,curl}
	# These need a cluster, a hypervisor or an imitated cloud.
	./cmd/proxyfleet ./controller ./provider/{pod,kvm,kvm2,internal/libvirt,gcp,ec2,proxmox}/... ./nocloud ./deploy ./api/...
	./examples/provider/... ./lease/share ./internal/testbed/cluster ./hack/...
	# These link Kubernetes or gRPC, which take minutes to compile.
	./command/{kubernetes,tracing} ./internal/tests/released
)

# The longest packages of "make test" start first, so that neither core idles at the end.
longest=(./pool ./lease ./gateway ./command)

half=${1-}
case $half in
test) packages=$(go list "${longest[@]}" ./... | grep -vxF "$(go list "${backends[@]}")") ;;
test-backends) packages=$(go list "${backends[@]}") ;;
*)
	echo "usage: $0 test|test-backends [FLAG…]" >&2
	exit 2
	;;
esac
shift
flags=(-vet=off -timeout 40m "$@") # make lint runs vet, which would analyse every dependency again here

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
results=$work/results
status=0

# build makes the program that the tests share. Tests of images and packages make their own, from what is compiled here: side by side,
# each of them would compile every dependency.
build() {
	echo "make $half: building the program"
	if [[ -z ${PROGRAM-} ]]; then
		export PROGRAM=$work/proxyfleet
		CGO_ENABLED=0 go build -trimpath -buildvcs=false -o "$PROGRAM" ./examples/quickstart
	fi
	if [[ $half == test-backends ]]; then
		CGO_ENABLED=0 go list -trimpath -export ./cmd/proxyfleet >/dev/null
	fi
}

# run NOTE ARGUMENT… runs go test, and notes the time of each package. A failure does not keep later packages from running.
run() {
	local note=$1
	shift
	echo "make $half: $note"
	echo "note $note" >>"$results"
	go test "$@" "${flags[@]}" | tee -a "$results" || status=1
}

# simulations prints those of the packages in which testenv.Simulation skips tests under the race detector.
simulations() {
	local folders
	folders=$(grep -rl --include='*_test.go' '\.Simulation(' . | sed 's|/[^/]*$||' | sort -u)
	go list $folders | { grep -xF "$packages" || true; }
}

slowest() {
	echo "make $half took ${SECONDS}s. Its slowest packages:"
	awk '/^note / { note = substr($0, 6) }
		/^(ok  |FAIL)\t/ && $3 ~ /^[0-9.]+s$/ { printf "%8.1fs  %s (%s)\n", $3, $2, note }' "$results" | sort -rn | sed -n 1,10p
}

build
run "race detector" -race $packages
plain=$(simulations)
if [[ $plain ]]; then
	CGO_ENABLED=0 run "no race detector" -trimpath $plain # as make build, to share its cache
fi
if [[ $half == test-backends ]]; then
	WALK=300 CGO_ENABLED=0 run "more histories" -trimpath -run 'Innocent|Swept|OverRestarts' ./internal/tests/walk
	cd examples/colly # a module of its own
	run "race detector" -race ./...
	cd ../..
	cd tools/openapi # a module of its own
	CGO_ENABLED=0 GOFLAGS="$(go env GOFLAGS) -trimpath" run "no race detector" ./...
fi
slowest
exit $status
