#!/bin/sh
# Unless this is an upgrade, dpkg passes "remove" and RPM passes 0. The state stays, because it records instances that may still run.
if { [ "$1" = remove ] || [ "$1" = 0 ]; } && [ -d /run/systemd/system ]; then
	systemctl disable --now proxyfleet.service || true
fi
