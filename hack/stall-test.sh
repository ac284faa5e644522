#!/usr/bin/env bash
# Runs make test, and stops its processes for 2 s at random moments, as a busy CI machine may. A test that
# fails only here depends on the real clock. The arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/.."

# running_tree prints a process and its descendants, parents first. It leaves out those that a test has stopped.
running_tree() {
	ps -A -o pid= -o ppid= -o stat= | awk -v root="$1" '
		{ children[$2] = children[$2] " " $1; state[$1] = $3 }
		function visit(pid, list, n, i) {
			if (state[pid] !~ /^[Tt]/) print pid
			n = split(children[pid], list)
			for (i = 1; i <= n; i++) visit(list[i])
		}
		END { visit(root) }'
}

# signal NAME PIDS accepts the 123 with which xargs reports a process that has exited.
signal() { xargs kill "-$1" <<<"$2" 2>/dev/null || [ $? = 123 ]; }

make test ARGS="-tags=slow -count=1 $*" &
tests=$! stopped='' stalls=0
trap 'signal CONT "$stopped"; signal TERM "$(running_tree $tests)"; exit 130' INT TERM
while sleep $((5 + RANDOM % 20)) && kill -0 $tests 2>/dev/null; do
	stopped=$(running_tree $tests)
	signal STOP "$stopped"
	sleep 2
	signal CONT "$(sed '1!G;h;$!d' <<<"$stopped")" # children first, so that no parent finds its child stopped
	stalls=$((stalls + 1))
done
echo "the tests were stopped $stalls times"
wait $tests
