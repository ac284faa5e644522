#!/usr/bin/env bash
# Shows that the tests pass every time: hack/streak.sh [COUNT] runs make test e2e
# COUNT times (10), each in a fresh clone of HEAD, and starts no more runs after one has
# failed. The machine is kept busy: JOBS (1) runs are under way at a time, and beside a
# single one there is a busy loop for each core. For a cold start, point GOCACHE at an
# empty folder.
set -euo pipefail
cd "$(dirname "$0")/.."

count=${1:-10} jobs=${JOBS:-1}
if ! [[ $count =~ ^[1-9][0-9]*$ && $jobs =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: [JOBS=NUMBER] hack/streak.sh [COUNT], with numbers of 1 or more" >&2
	exit 2
fi
commit=$(git rev-parse --short HEAD) work=$(mktemp -d)
chmod 755 "$work" # Some tests run as other users.

# busy takes a core until all runs have ended.
busy() { while [ -d "$work/running" ]; do :; done; }

# job CLONE makes the runs that no other job has begun.
job() {
	local run begin log
	for run in $(seq "$count"); do
		[ ! -e "$work/failed" ] || break
		mkdir "$work/running/$run" 2>/dev/null || continue
		git clone --quiet --no-checkout . "$1"
		git -C "$1" checkout --quiet "$commit"
		begin=$SECONDS log=$work/$run.log
		if make --no-print-directory -C "$1" test e2e >"$log" 2>&1; then
			echo "run $run, $((SECONDS - begin)) s, load averages$(uptime | sed 's/.*://'): $(grep -E '^[0-9]+ passed, ' "$log" | paste -sd';' -)"
			touch "$work/passed/$run"
		else
			echo "run $run failed after $((SECONDS - begin)) s: see $log" | tee "$work/failed"
		fi
		rm -rf "$1"
	done
}

echo "running make test e2e $count times on $commit; the output of each run is in $work"
mkdir "$work/running" "$work/passed"
trap 'rm -rf "$work/running"' EXIT
started=()
for i in $(seq "$jobs"); do
	# Two runs that begin together would both compile everything.
	until [ "$i" = 1 ] || ! kill -0 "${started[0]}" 2>/dev/null || grep -qs '^== module hack' "$work/1.log"; do
		sleep 1
	done
	(trap - INT && job "$work/clone-$i") &
	started+=($!)
done
# A job that has no run left would leave the last ones an idle machine.
if [ "$jobs" != 1 ]; then
	wait -n
fi
for _ in $(seq "$(nproc)"); do
	busy &
done
wait "${started[@]}"
passed=$(find "$work/passed" -type f | wc -l)
echo "$passed of $count runs passed"
[ "$passed" -eq "$count" ]
