#!/usr/bin/env bash
# Finds flaky tests: hack/flakes.sh [COUNT [FOLDER...]] runs the tests in each folder COUNT times
# (50) in random order with the race detector: alone, under load on all cores, and with pauses. By
# default, these are the folders of the main module and six others, which takes days on two cores.
# Fix the cause of each failure.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

have_compiler || missing "the race detector needs a C compiler: install gcc"

count=${1:-50}
if ! [[ $count =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: hack/flakes.sh [COUNT [FOLDER...]], with a COUNT of 1 or more" >&2
	exit 2
fi
[ $# -gt 0 ] && shift
folders=("$@")
if [ ${#folders[@]} = 0 ]; then
	all=$(for module in . hack/package test/lab test/logs test/lab/docs test/oidc test/e2e; do
		# shellcheck disable=SC2046 # one word for each pattern
		go -C "$module" list -tags=slow -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' $(packages_of "$module") || exit
	done)
	mapfile -t folders <<<"$all"
fi
work=$(mktemp -d) load=() failed=()
chmod 755 "$work" # Some tests run themselves as other users.
trap '[ ${#failed[@]} != 0 ] || rm -rf "$work"; [ ${#load[@]} = 0 ] || kill "${load[@]}"' EXIT
export GORACE="atexit_sleep_ms=0 ${GORACE:-}" # as hack/test.sh does
export KUBERELAY_LONG=${KUBERELAY_LONG:-1}

# run_tests HOW COMMAND... runs the command. "with pauses" stops it for one or two seconds at a
# time, which shows a race against real time sooner than load does.
run_tests() {
	[[ $1 = "with pauses"* ]] || exec "${@:2}"
	(trap - INT && exec "${@:2}") &
	trap 'kill -CONT $! 2>/dev/null && kill $!' EXIT
	while sleep "0.$((RANDOM % 9 + 1))" && kill -STOP $! 2>/dev/null; do
		sleep "1.$((RANDOM % 10))"
		kill -CONT $!
	done
	trap - EXIT
	wait $!
}

# repeat FOLDER HOW [BUILD FLAG...]
# Each run is a process: go test -count would repeat one order, and on one cluster.
repeat() {
	local run log
	echo "== $1, $count times, $2"
	go -C "$1" test -tags=slow -c -vet=off -ldflags=-w -o "$work/${1##*/}.test" "${@:3}" .
	for run in $(seq "$count"); do
		log=$work/${1//\//-}-${2//[ ,]/}-$run.log
		if (cd "$1" && run_tests "$2" "$work/${1##*/}.test" -test.shuffle=on -test.parallel=8 -test.timeout=30m) >"$log" 2>&1; then
			rm "$log"
		else
			failed+=("$1, $2: $(sed -nE 's/^--- FAIL: ([^ ]+).*/\1/p' "$log" | paste -sd' ' -): see $log")
			echo "${failed[-1]}"
		fi
	done
	rm "$work/${1##*/}.test"
}

for how in alone "with pauses" "under load"; do
	if [ "$how" = "under load" ]; then
		for _ in $(seq "$(nproc)"); do
			while :; do :; done &
			load+=($!)
		done
	fi
	for folder in "${folders[@]#"$PWD/"}"; do
		repeat "$folder" "$how" -race
		if grep -qxE '//go:build (slow && )?!race' "$folder"/*_test.go; then
			repeat "$folder" "$how, without the race detector"
		fi
	done
done
if [ ${#failed[@]} -gt 0 ]; then
	printf 'fails sometimes: %s\n' "${failed[@]}"
	exit 1
fi
echo "no test failed in $((3 * count)) runs of ${#folders[@]} packages"
