# hack/release/build.sh defines package_version, and tree: the folder with the files.
%global __os_install_post %{nil}
%global _build_id_links none
%global debug_package %{nil}
%global _binary_payload w6.gzdio
%global _buildhost reproducible
%global clamp_mtime_to_source_date_epoch 1
%global use_source_date_epoch_as_buildtime 1

Name: proxyfleet
Version: %{package_version}
Release: 1
Summary: Fleet of forward proxies for web crawlers
License: Apache-2.0
URL: https://github.com/proxyfleet/fleet
AutoReqProv: no
Requires: ca-certificates
Requires(pre): /usr/sbin/useradd

%description
proxyfleet creates the proxies that you declare, probes each through itself,
and leases the healthy ones to crawlers.

%install
cp -a '%{tree}/.' '%{buildroot}'
mv '%{buildroot}/usr/share/zsh/vendor-completions' '%{buildroot}/usr/share/zsh/site-functions'

%pre
getent passwd proxyfleet >/dev/null ||
	useradd --system --user-group --home-dir /var/lib/proxyfleet --shell /sbin/nologin proxyfleet

%preun
if [ "$1" = 0 ] && [ -d /run/systemd/system ]; then
	systemctl disable --now proxyfleet.service || true
fi

%posttrans
if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
	systemctl try-restart proxyfleet.service || true
fi

%files
%defattr(-,root,root,-)
%dir %attr(2750,root,proxyfleet) /etc/proxyfleet
%config(noreplace) /etc/proxyfleet/*
/usr/bin/proxyfleet
/usr/lib/systemd/system/proxyfleet.service
/usr/share/bash-completion/completions/proxyfleet
/usr/share/doc/proxyfleet
/usr/share/fish/vendor_completions.d/proxyfleet.fish
/usr/share/man/man1/*
/usr/share/zsh/site-functions/_proxyfleet
