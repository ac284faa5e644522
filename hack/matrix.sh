#!/usr/bin/env bash
# Runs end-to-end tests on the versions of Kubernetes that kuberelay supports, and counts
# them for each. Arguments name the rows to run; -short names those that CI runs. JOBS (2)
# rows run at a time, since their tests mostly wait.
set -euo pipefail
cd "$(dirname "$0")/.."

streams='StreamsGoOn|SharedWatches|KubectlGetWatch|KubectlLogsFollow|KubectlExec|KubectlPortForward'
failover='Kill|RollingRestart|FailoverWithOneNamespace'
policies='ServeImpersonatesTheClient|ServePoliciesAllowNoMoreThanRoles|ServeUpdatesAndDoesNotCreate'
common="$streams|$failover|$policies|LikeKubectlProxy"

# Name, version of Kubernetes, version of etcd (-: a current one), tests.
table="\
1.23     1.23 -      $common
1.29     1.29 -      $common
1.31     1.31 -      $common
1.33     1.33 -      $common
1.34     1.34 -      $common|NothingThatInitOrJoinWritesEndsWithinAYear
1.37     1.37 -      $common|OneNameWithThreeAddresses
old-etcd 1.34 3.4.16 $common
upgrade  1.33 -      RollingUpgrade"

all=$(cut -d' ' -f1 <<<"$table" | paste -sd' ' -)
case $* in
"") read -ra rows <<<"$all" ;;
-short) rows=(1.29 upgrade) ;;
*) rows=("$@") ;;
esac
for row in "${rows[@]}"; do
	if [[ " $all " != *" $row "* ]]; then
		echo "error: there is no row \"$row\": give -short, or some of $all" >&2
		exit 2
	fi
done

# choose ROW sets tests, and the variables that choose the lab's programs.
choose() {
	read -r _ KUBERELAY_LAB_VERSION KUBERELAY_LAB_ETCD tests < <(awk -v row="$1" '$1 == row' <<<"$table")
	export KUBERELAY_LAB_VERSION KUBERELAY_LAB_ETCD=${KUBERELAY_LAB_ETCD#-}
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go -C test/lab build -o "$work/lab" ./cmd/lab
for row in "${rows[@]}"; do
	choose "$row"
	[ "$row" != upgrade ] || KUBERELAY_LAB_VERSION+=,1.34
	"$work/lab" build
done

echo "building kuberelay and the tests (minutes the first time)"
if [ -z "${KUBERELAY_E2E_BINARY:-}" ]; then
	export KUBERELAY_E2E_BINARY=$work/kuberelay
	go build -ldflags=-w -o "$KUBERELAY_E2E_BINARY" ./cmd/kuberelay
fi
go build -o "$work/testcount" ./internal/tools/testcount
go -C test/oldclient build -o /dev/null . # not later, beside API servers that need the cores
go -C test/e2e test -c -vet=off -tags=matrix -ldflags=-w -o "$work/tests"

run() {
	local begin=$SECONDS
	choose "$1"
	cd test/e2e
	go tool test2json -t -p "$1" "$work/tests" -test.v=test2json -test.timeout=15m -test.run="^Test($tests)\$" 2>&1 |
		"$work/testcount" | tee "$work/$1.log" || touch "$work/failed"
	printf '%-9s %s (%d s)\n' "$1" "$(tail -n 1 "$work/$1.log")" $((SECONDS - begin)) >"$work/$1.count"
}
for row in "${rows[@]}"; do
	[ "$(jobs -pr | wc -l)" -lt "${JOBS:-2}" ] || wait -n
	(trap - INT && run "$row") &
done
wait

for row in "${rows[@]}"; do
	cat "$work/$row.count"
done
[ ! -e "$work/failed" ]
