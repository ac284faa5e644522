#!/usr/bin/env bash
# Runs every fuzz target for a while: hack/fuzz.sh [10s [FOLDER...]]. An input that fails is
# written to testdata/fuzz in the target's folder.
set -euo pipefail
cd "$(dirname "$0")/.."

time=${1:-10s}
[ $# = 0 ] || shift
mapfile -t folders < <(grep -rl --include='*_test.go' '^func Fuzz' "${@:-.}" | sed 's|^\./||; s|/[^/]*$||' | sort -u)
if [ ${#folders[@]} = 0 ]; then
	echo "error: there is no fuzz target in ${*:-this tree}" >&2
	exit 1
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
corpus=$(go env GOCACHE)/fuzz

# fuzz runs a target of the compiled tests. Minimizing is off: Go does it for each input that only
# adds coverage too, which leaves a target with large inputs no time to try others.
fuzz() {
	"$work/test" -test.run='^$' -test.fuzz="^$1\$" -test.fuzztime="$time" -test.fuzzminimizetime=0 \
		-test.fuzzcachedir="$corpus/$package" >"$work/log" 2>&1
}

echo "${#folders[@]} packages, $time for each target (the first time, every dependency is compiled again)"
passed=0 failed=0
for folder in "${folders[@]}"; do
	# go test -fuzz would link the package's tests again for each target.
	if ! go -C "$folder" test -tags=slow -c -fuzz=. -vet=off -ldflags=-w -o "$work/test" .; then
		failed=$((failed + 1))
		continue
	fi
	package=$(go -C "$folder" list .)
	for target in $(cd "$folder" && "$work/test" -test.list='^Fuzz' | grep '^Fuzz'); do
		if (cd "$folder" && fuzz "$target"); then
			passed=$((passed + 1))
			echo "ok   $folder $target  $(grep -o 'execs: [0-9]*' "$work/log" | tail -n 1)"
		else
			failed=$((failed + 1))
			echo "FAIL $folder $target"
			cat "$work/log"
		fi
	done
done
echo "$passed passed, $failed failed"
[ "$failed" = 0 ]
