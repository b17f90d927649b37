#!/bin/sh
# Runs the fleet and the site that "make quickstart" has built, and prints what to type next.
set -eu
state=examples/quickstart/state

if [ "$(uname)" = Darwin ] && ! ifconfig lo0 | grep -q '127\.0\.0\.29 '; then
	echo 'The proxies need loopback addresses of their own. Add them, and try again:' >&2
	echo '    for i in $(seq 21 29); do sudo ifconfig lo0 alias 127.0.0.$i; done' >&2
	exit 1
fi

# The hints follow the log of the start, so that they stay on the screen.
hints() {
	until [ -n "$(bin/proxyfleet get proxies --server http://127.0.0.1:8090 --phase Ready -o name 2>/dev/null)" ]; do
		sleep 1
		kill -0 $$ 2>/dev/null || return 0
	done
	sleep 1
	kill -0 $$ 2>/dev/null || return 0 # another server has the port
	cat <<-EOF

		The fleet is ready. In a second terminal, in this folder, type:

		    bin/proxyfleet get proxies
		    bin/proxyfleet lease run -- curl -sS http://localhost:28480/
		    bin/proxyfleet lease run --target example.com -- curl -sS https://example.com/

		The status page is http://127.0.0.1:8090/, and docs/first-crawl.md has the next steps. Ctrl-C stops the fleet.

	EOF
}

echo 'Starting the three proxies of examples/quickstart/fleet.yaml, and a site to crawl.'
mkdir -p -m 700 $state
hints &
exec bin/quickstart-target -ca-file $state/target-ca.pem bin/proxyfleet run -f examples/quickstart/fleet.yaml --state $state/fleet.db
