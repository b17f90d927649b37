#!/bin/bash
# compare-yield.sh OLD NEW [TESTS [FLAG…]]: runs the simulated crawls with two commits, and prints those that have changed.
#
#	hack/compare-yield.sh main . 'Limiters/haproxy' -seeds 9
#	hack/compare-yield.sh HEAD~ HEAD Drawn -sites 100 -first 1000
#
# "." is the working tree. Both commits get the working tree's internal/tests/yield, and so the same sites and seeds. TESTS is a
# pattern as for go test -run. Figures are means over the seeds. Logs and results stay in bin/yield, so no run is made twice.
set -euo pipefail
cd "$(dirname "$0")/.."
if (($# < 2)); then
	sed -n '2,8s/^# \?//p' hack/compare-yield.sh >&2
	exit 2
fi
flags=(-test.v -test.skip '^Test(Sample|SeedRepeats|ThroughGateway)$' -test.run "${3-}" "${@:4}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir -p bin/yield

# measure COMMIT NAME writes the figures of a commit to $work/NAME.
measure() {
	local tree=. program=$work/$2.test kept
	if [[ $1 != . ]]; then
		tree=$work/$2.tree
		mkdir "$tree"
		git archive "$1" | tar -x -C "$tree" --exclude internal/tests/yield
		cp -r internal/tests/yield "$tree/internal/tests"
		# 0.5.0 lacks WithSkew and RandomStart. Its jitter is not seeded either, so its runs do not repeat.
		cp -r internal/pause "$tree/internal"
		grep -qr RandomStart "$tree/lease" || sed 's/, RandomStart: true//' internal/tests/yield/fleet_test.go >"$tree/internal/tests/yield/fleet_test.go"
	fi
	CGO_ENABLED=0 go test -C "$tree" -c -trimpath -o "$program" ./internal/tests/yield
	kept=bin/yield/$(echo "${flags[@]}" | cat - "$program" | git hash-object --stdin | cut -c -12)
	echo "$1: $kept.log" >&2
	if [[ ! -e $kept ]]; then
		"$program" "${flags[@]}" -record "$work/$2" >"$kept.log" 2>&1 || true # a missed goal is a result
		if [[ ! -s $work/$2 ]] || ! grep -qxE 'PASS|FAIL' "$kept.log"; then
			tail "$kept.log" >&2
			echo "$1: no crawl matches, or the tests did not finish" >&2
			exit 1
		fi
		cp "$work/$2" "$kept"
	fi
	cp "$kept" "$work/$2"
}

measure "$1" old
measure "$2" new
awk '
	function mean(side, name, figure) { return sum[side, name, figure] / runs[side, name] }
	function differs(name, figure, share, least,   old, change) {
		old = mean(1, name, figure)
		change = mean(2, name, figure) - old
		return change^2 > (share * old)^2 && change^2 > least^2
	}
	function row(name,   figure) {
		printf "%-20s %6.2f -> %-6.2f", name, mean(1, name, 2), mean(2, name, 2)
		for (figure = 3; figure <= 5; figure++) printf " %8.1f -> %-8.1f", mean(1, name, figure), mean(2, name, figure)
		print ""
	}
	FNR == 1 { side++ }
	{
		if (!runs[side, $1]++ && side == 1) names[++count] = $1
		runs[side, "all"]++
		for (figure = 2; figure <= 5; figure++) {
			sum[side, $1, figure] += $figure
			sum[side, "all", figure] += (figure == 2 && $2 > 1) ? 1 : $figure # a gain must not hide a loss
		}
	}
	END {
		printf "%-20s %-20s %-20s %-20s %s\n", "crawl", "pages/round-robin", "lost pages", "refusals", "bans"
		for (i = 1; i <= count; i++) {
			name = names[i]
			for (side = 1; side <= 2; side++) under[side] += mean(side, name, 2) < 0.7
			if (differs(name, 2, 0.03, 0) || differs(name, 3, 0.2, 2) || differs(name, 4, 0.2, 5) || differs(name, 5, 0.1, 0)) {
				row(name)
				changed++
			}
		}
		row("all")
		printf "%d of %d crawls have changed: pages by 3%%, bans by 10%%, or the others by 20%%.\n", changed, count
		printf "Under 0.7: %d -> %d. In the row \"all\", pages above 1 count as 1.\n", under[1], under[2]
	}' "$work/old" "$work/new"
