#!/bin/sh
# run.sh [FLAG...] runs what "make quickstart" has built, and prints what to type next. The fleet has the proxies of the list that
# PROXIES names, or else three of its own and a site, which the demo crawls. The flags are those of "proxyfleet run".
set -eu
state=examples/quickstart/state
fetch='curl -sS -x http://127.0.0.1:8888'

# await N [FLAG...] waits until "get proxies" lists N proxies, so that the hints follow the log of the start and stay on the screen.
# It fails if the server has ended, as when another one has the port.
await() {
	count=$1
	shift
	waited=0
	until [ "$(bin/proxyfleet get proxies --server http://127.0.0.1:8090 -o name "$@" 2>/dev/null | wc -l)" -ge "$count" ]; do
		sleep 1
		kill -0 $$ 2>/dev/null || return 1
		waited=$((waited + 1))
		if [ $waited = 20 ]; then
			echo 'Still waiting for the proxies:'
			bin/proxyfleet get proxies --server http://127.0.0.1:8090 || true
		fi
	done
	sleep 1
	kill -0 $$ 2>/dev/null
}

# demo crawls the site through the proxies that are ready.
demo() {
	# shellcheck disable=SC2046 # one argument for each address
	bin/quickstart-demo $(bin/proxyfleet get proxies --server http://127.0.0.1:8090 --phase Ready | grep -o '127\.0\.0\.[0-9]*:[0-9]*')
}

# hints PAGE
hints() {
	cat <<-EOF

		The gateway, http://127.0.0.1:8888, is one proxy address for the whole fleet. In a second terminal, in this folder, type:

		    bin/proxyfleet get proxies
		    $fetch $1
		    bin/proxyfleet lease run --wait 30s --target example.com -- curl -sS https://example.com/

		The status page is http://127.0.0.1:8090/, and examples/quickstart/README.md has the next steps. Ctrl-C stops the fleet.

	EOF
}

if [ -n "${PROXIES:-}" ]; then
	await 1 && hints https://example.com/ &
	exec bin/proxyfleet run --proxies "$PROXIES" "$@"
fi

fleet=fleet name=fleet proxies=
if ! bin/quickstart-target -try-address 127.0.0.29 2>/dev/null; then
	echo 'Loopback has only 127.0.0.1 here, so the proxies differ by their ports, and name an address to the site in a header.'
	fleet=one-address name=ports proxies=127.0.0.1:28128,127.0.0.1:28129,127.0.0.1:28130
fi

echo "Starting the three proxies of examples/quickstart/$fleet.yaml, and a site to crawl. The log is $state/fleet.log."
mkdir -p -m 700 $state
# The demo must not begin with the pace of the last one. A fleet that is still running keeps its file.
bin/proxyfleet get proxies --server http://127.0.0.1:8090 >/dev/null 2>&1 || rm -f $state/$name.leases.db
await 3 --phase Ready && demo && hints http://localhost:28480/ &
exec bin/quickstart-target -ca-file $state/target-ca.pem -proxies "$proxies" -log $state/fleet.log \
	bin/proxyfleet run -f examples/quickstart/$fleet.yaml --state $state/$name.db --log-format text \
	--gateway-listen 127.0.0.1:8888 --gateway-allow-destination 127.0.0.1:28480 --gateway-allow-destination 127.0.0.1:28443 "$@"
