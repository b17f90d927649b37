#!/bin/bash
# Builds the files of a release into DIST. The same commit and tools give the same bytes; see docs/releases.md.
set -euo pipefail
cd "$(dirname "$0")/../.."
source hack/release/settings.sh
need go dpkg-deb rpmbuild buildah
: "${PLATFORMS:=linux/amd64 linux/arm64 darwin/amd64 darwin/arm64}" "${CA_BUNDLE:=/etc/ssl/certs/ca-certificates.crt}"
for platform in $PLATFORMS; do
	[[ $platform =~ ^(linux|darwin)/(amd64|arm64)$ ]] || fail "PLATFORMS takes linux or darwin with amd64 or arm64, as in linux/arm64, not '$platform'"
done

umask 022
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
out=$work/out common=$work/common
date=$(date -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)
package_version=$(sed 's/-/~/; s/-/./g' <<<"$VERSION") # a tilde sorts before the final version

buildah() { command buildah --root "$work/storage" --runroot "$work/run" --storage-driver vfs "$@" >/dev/null; }

# pack DIR NAME… writes a tar archive that depends only on names and contents.
pack() {
	tar --create --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX --directory "$@"
}

# compile OS ARCH builds the program once, and sets program to its path.
compile() {
	local stamp=github.com/proxyfleet/fleet/command.release
	program=$work/$1-$2
	[[ ! -e $program ]] || return 0
	echo "Compiling for $1/$2"
	CGO_ENABLED=0 GOOS=$1 GOARCH=$2 go build -trimpath -buildvcs=false -o "$program" \
		-ldflags "-s -w -X ${stamp}Version=v$VERSION -X ${stamp}Commit=$commit -X ${stamp}Date=$date" ./cmd/proxyfleet
}

# common_files collects what is the same on all platforms.
common_files() {
	mkdir -p "$common/completions"
	install -m 644 LICENSE README.md CHANGELOG.md packaging/fleet.yaml "$common"
	hack/release/manual.sh "$program" "$common/man" "${date%T*}"
	for shell in bash fish zsh; do
		"$program" completion $shell >"$common/completions/proxyfleet.$shell"
	done
}

# archive OS ARCH
archive() {
	local name=proxyfleet_${VERSION}_$1_$2
	cp -r "$common" "$work/$name"
	install "$program" "$work/$name/proxyfleet"
	pack "$work" "$name" | gzip -n >"$out/$name.tar.gz"
}

# package_tree DIR lays out the files of a Linux package.
package_tree() {
	local share=$1/usr/share
	install -D "$program" "$1/usr/bin/proxyfleet"
	install -D -m 644 -t "$1/etc/proxyfleet" packaging/fleet.yaml packaging/environment
	install -D -m 644 -t "$1/usr/lib/systemd/system" packaging/proxyfleet.service
	install -D -m 644 -t "$share/doc/proxyfleet" README.md CHANGELOG.md
	install -D -m 644 LICENSE "$share/doc/proxyfleet/copyright"
	install -D -m 644 "$common/completions/proxyfleet.bash" "$share/bash-completion/completions/proxyfleet"
	install -D -m 644 "$common/completions/proxyfleet.fish" "$share/fish/vendor_completions.d/proxyfleet.fish"
	install -D -m 644 "$common/completions/proxyfleet.zsh" "$share/zsh/vendor-completions/_proxyfleet"
	install -D -m 644 -t "$share/man/man1" "$common"/man/*
	gzip -9n "$share"/man/man1/*
}

# rpm_package ARCH TREE
rpm_package() {
	local -A cpu=([amd64]=x86_64 [arm64]=aarch64)
	rpmbuild -bb --quiet --target "${cpu[$1]}-linux" --define "_topdir $work/rpm" --define "_dbpath $work/rpm/db" \
		--define "package_version $package_version" --define "tree $2" packaging/proxyfleet.spec >/dev/null
	mv "$work"/rpm/RPMS/*/*.rpm "$out/proxyfleet_${VERSION}_$1.rpm"
}

# deb_package ARCH TREE adds its control files to TREE.
deb_package() {
	local size sums
	size=$(find "$2" -type f -printf '%s\n' | awk '{ bytes += $1 } END { print int(bytes / 1024) }')
	sums=$(cd "$2" && find usr -type f | sort | xargs md5sum)
	install -D -t "$2/DEBIAN" packaging/debian/{postinst,prerm}
	install -m 644 packaging/debian/conffiles "$2/DEBIAN"
	echo "$sums" >"$2/DEBIAN/md5sums"
	sed "s/@VERSION@/$package_version/; s/@ARCH@/$1/; s/@SIZE@/$size/" packaging/debian/control >"$2/DEBIAN/control"
	dpkg-deb --root-owner-group -Zgzip -z6 --build "$2" "$out/proxyfleet_${VERSION}_$1.deb" >/dev/null
}

# add_image ARCH adds an image to the index "release".
add_image() {
	local context=$work/image-$1 label=org.opencontainers.image
	install -D "$program" "$context/bin/image/proxyfleet"
	install -m 644 "$CA_BUNDLE" "$context/bin/image/ca-certificates.crt"
	install -m 644 Dockerfile "$context"
	buildah build --quiet --platform "linux/$1" --timestamp "$SOURCE_DATE_EPOCH" --manifest release \
		--label "$label.version=$VERSION" --label "$label.revision=$commit" "$context"
}

image_archive() {
	buildah manifest push --quiet --all --format oci release "oci:$work/oci:$VERSION"
	pack "$work/oci" blobs index.json oci-layout >"$out/$image"
}

# helm_chart packs the chart itself, because helm package stores modification times.
helm_chart() {
	cp -rL deploy/helm/proxyfleet "$work/proxyfleet"
	sed -i -E "s/^(version|appVersion):.*/\1: $VERSION/" "$work/proxyfleet/Chart.yaml"
	sed -i "s|^  repository: proxyfleet$|  repository: $REGISTRY/proxyfleet|" "$work/proxyfleet/values.yaml"
	pack "$work" --exclude-from "$work/proxyfleet/.helmignore" proxyfleet | gzip -n >"$out/$chart"
}

mkdir "$out"
compile "$(go env GOHOSTOS)" "$(go env GOHOSTARCH)"
common_files
for platform in $PLATFORMS; do
	os=${platform%/*} arch=${platform#*/}
	compile "$os" "$arch"
	echo "Packing for $platform"
	archive "$os" "$arch"
	if [[ $os == linux ]]; then
		package_tree "$work/tree-$arch"
		rpm_package "$arch" "$work/tree-$arch"
		deb_package "$arch" "$work/tree-$arch"
		add_image "$arch"
	fi
done
[[ $PLATFORMS != *linux* ]] || image_archive
helm_chart

(cd "$out" && sha256sum proxyfleet* | tee SHA256SUMS)
mkdir -p "$DIST"
if [[ -e $DIST/SHA256SUMS ]]; then # an earlier release would match the same patterns
	(cd "$DIST" && awk '$2 ~ /^proxyfleet[^\/]*$/ { print $2 }' SHA256SUMS | xargs rm -f)
fi
mv "$out"/* "$DIST"
echo "Release $VERSION is in $DIST"
