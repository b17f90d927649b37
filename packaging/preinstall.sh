#!/bin/sh
getent passwd proxyfleet >/dev/null ||
	useradd --system --user-group --home-dir /var/lib/proxyfleet --shell /usr/sbin/nologin proxyfleet
