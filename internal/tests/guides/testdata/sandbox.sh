#!/bin/bash
# sandbox.sh SITE COMMAND… runs in new network, mount and PID namespaces. It starts the program SITE on a second host, as example.com
# and as the target of the default health check, and then runs COMMAND.
set -euo pipefail
mount -t tmpfs none /run
ip link set lo up
ip netns add site
ip link add out type veth peer name in netns site
ip address add 203.0.113.1/32 dev out # the site is no neighbor, which local.Listen would refuse
ip link set out up
ip route add 203.0.113.2 dev out
ip -n site address add 203.0.113.2/24 dev in
ip -n site link set in up

printf '127.0.0.1 localhost\n203.0.113.2 example.com www.gstatic.com\n' >/run/hosts
mount --bind /run/hosts /etc/hosts
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=site \
	-addext subjectAltName=DNS:example.com,DNS:www.gstatic.com -keyout /run/site.key -out /run/site.pem 2>/dev/null
export SSL_CERT_FILE=/run/site.pem CURL_CA_BUNDLE=/run/site.pem

read -r _ < <(GUIDES_SITE=/run/site ip netns exec site "$1")
"${@:2}"
