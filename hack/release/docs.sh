#!/bin/bash
# Copies the README and the manual to a folder. A link to a file that is not copied, such as source code, becomes plain text.
set -euo pipefail
out=$1

mkdir -p "$out"
cp -r LICENSE README.md CHANGELOG.md SECURITY.md docs "$out"
chmod -R u=rwX,go=rX "$out"
for page in "$out"/*.md "$out"/docs/*.md "$out"/docs/*/*.md; do
	for link in $(grep -oE '\]\([^):# ]+[)#]' "$page" | sed 's/^..//; s/.$//' | sort -u); do
		[[ -f ${page%/*}/$link ]] || sed -zEi "s|\[([^][]*)\]\(${link//./\\.}(#[^)]*)?\)|\1|g" "$page"
	done
done
