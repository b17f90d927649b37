#!/bin/bash
# compat.sh: checks that programs written for the released Go API still compile with this tree.
#
# It compares the exported API with that of the release, and fails on each incompatible change that hack/compat.txt does not list. It then compiles
# the examples and tests of the release with the library of today. The history of the repository must hold the release.
set -euo pipefail
cd "$(dirname "$(readlink -f "$0")")/.."
release=e0f43a5
module=github.com/proxyfleet/fleet

if ! git cat-file -e "$release^{commit}" 2>/dev/null; then
	echo "This clone does not hold the released commit $release: fetch the whole history (git fetch --unshallow)." >&2
	exit 1
fi
old=$(mktemp -d)
trap 'rm -rf "$old"' EXIT
git archive "$release" | tar -x -C "$old"

echo "Comparing the exported API with $release."
go build -modfile=tools/api/go.mod -o "$old/apidiff" golang.org/x/exp/cmd/apidiff
(cd "$old" && ./apidiff -m -w "$old/released" "$module" 2>"$old/log") || { cat "$old/log" >&2; exit 1; }
"$old/apidiff" -m -incompatible "$old/released" "$module" 2>"$old/log" | sed -n 's/^- //p' | sort >"$old/changes"
sed '/^#/d; /^$/d; s/  *# .*//' hack/compat.txt | sort >"$old/accepted"
if ! diff "$old/accepted" "$old/changes" >"$old/diff"; then
	sed -n 's/^> /breaks programs: /p; s/^< /hack\/compat.txt lists what is no change any more: /p' "$old/diff" >&2
	echo "Keep the released name, as an alias if need be. A change that breaks no program gets a line with its reason in hack/compat.txt." >&2
	exit 1
fi

# Tests that use only the exported API count as programs. Those beside an export_test.go see more than that API.
programs() {
	local file
	find examples -name '*.go' -not -path 'examples/colly/*'
	for file in $(grep -rlE '^package [a-z0-9]+_test$' --include='*_test.go' . | sed 's|^\./||' | grep -vE '^examples/|(^|/)internal/'); do
		[[ $file == */example_test.go || ! -e $(dirname "$file")/export_test.go ]] && echo "$file"
	done
}

# The overlay replaces the current tests and examples with those of the release.
echo "Compiling the programs of $release: its examples, and the tests that use the exported API alone."
declare -A overlay
for file in $(git ls-files --cached --others --exclude-standard 'examples/*.go' '*_test.go'); do
	overlay[$file]=
done
programs=$(cd "$old" && programs)
for file in $programs; do
	overlay[$file]=$old/$file
done
for file in "${!overlay[@]}"; do
	printf '"%s": "%s"\n' "$PWD/$file" "${overlay[$file]}"
done | paste -sd, | sed 's/^/{"Replace": {/; s/$/}}/' >"$old/overlay.json"
go vet -overlay "$old/overlay.json" $(dirname $programs | sort -u | sed 's|^|./|')
