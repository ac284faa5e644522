#!/usr/bin/env bash
# Shows that the tests pass every time: hack/streak.sh [COUNT] runs make test COUNT
# times (10) in a row, each time in a fresh clone of HEAD, and stops at the first run
# that fails. LOAD is the number of busy loops beside it (one for each core). For a
# cold first run, point GOCACHE at an empty folder.
set -euo pipefail
cd "$(dirname "$0")/.."

count=${1:-10} loops=${LOAD:-$(nproc)}
if ! [[ $count =~ ^[1-9][0-9]*$ && $loops =~ ^[0-9]+$ ]]; then
	echo "usage: [LOAD=NUMBER] hack/streak.sh [COUNT], with a COUNT of 1 or more" >&2
	exit 2
fi
work=$(mktemp -d) load=()
chmod 755 "$work" # Some tests run as other users.
trap 'rm -rf "$work/clone"; [ ${#load[@]} = 0 ] || kill "${load[@]}"' EXIT
for _ in $(seq "$loops"); do
	while :; do :; done &
	load+=($!)
done

echo "running make test $count times; the output of each run is in $work"
for run in $(seq "$count"); do
	rm -rf "$work/clone"
	git clone --quiet . "$work/clone"
	commit=$(git -C "$work/clone" rev-parse --short HEAD) begin=$SECONDS log=$work/$run.log
	if ! make --no-print-directory -C "$work/clone" test >"$log" 2>&1; then
		echo "run $run of $commit failed after $((SECONDS - begin)) s: see $log"
		exit 1
	fi
	echo "run $run of $commit, $((SECONDS - begin)) s, load averages$(uptime | sed 's/.*://'): $(tail -n 1 "$log")"
done
