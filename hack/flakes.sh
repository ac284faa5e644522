#!/usr/bin/env bash
# Finds flaky tests: hack/flakes.sh [COUNT [FOLDER...]] runs the tests in each folder
# COUNT times (50) in random order with the race detector, once alone and once under
# load on all cores. By default, these are all that make test runs, which takes a
# day on two cores. Fix the cause of each one that it finds.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

have cc gcc libc6-dev || skip "the race detector needs a C compiler: install gcc"

count=${1:-50}
if ! [[ $count =~ ^[1-9][0-9]*$ ]]; then
	echo "usage: hack/flakes.sh [COUNT [FOLDER...]], with a COUNT of 1 or more" >&2
	exit 2
fi
[ $# -gt 0 ] && shift
folders=("$@")
if [ ${#folders[@]} = 0 ]; then
	all=$(for module in . hack/package test/lab test/docs test/e2e; do
		go -C "$module" list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.Dir}}{{end}}' ./... || exit
	done)
	mapfile -t folders <<<"$all"
fi
log=$(mktemp) load=() failed=()
trap 'rm -f "$log"; [ ${#load[@]} = 0 ] || kill "${load[@]}"' EXIT
export GORACE="atexit_sleep_ms=0 ${GORACE:-}" # as hack/test.sh does

# repeat FOLDER HOW [FLAG...]
repeat() {
	echo "== $1, $count times, $2"
	if ! go -C "$1" test -vet=off -shuffle=on -count="$count" -timeout=24h "${@:3}" . >"$log" 2>&1; then
		failed+=("$1, $2: $(sed -nE 's/^--- FAIL: ([^ ]+).*/\1/p' "$log" | sort | uniq -c | tr -s ' \n' ' ')")
		grep -m5 -E -A12 '^\s*--- FAIL|^panic:|shuffle' "$log" || tail "$log"
	fi
}

for how in alone "under load"; do
	if [ "$how" != alone ]; then
		for _ in $(seq "$(nproc)"); do
			while :; do :; done &
			load+=($!)
		done
	fi
	for folder in "${folders[@]#"$PWD/"}"; do
		repeat "$folder" "$how" -race -parallel=8
		if grep -qx '//go:build !race' "$folder"/*_test.go; then
			repeat "$folder" "$how, without the race detector" -parallel=8
		fi
	done
done
if [ ${#failed[@]} -gt 0 ]; then
	printf 'fails sometimes: %s\n' "${failed[@]}"
	exit 1
fi
echo "no test failed in $((2 * count)) runs of ${#folders[@]} packages"
