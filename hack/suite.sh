#!/usr/bin/env bash
# Runs a long form or another suite: make suite NAME=mesh. Without a name, it lists
# the cases below with their ## comments. Most suites give further arguments (ARGS) to go test.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

list() {
	echo "make suite NAME=... runs one of these:"
	awk -F '\\) ## ' '/^##@ / { print "\n" substr($0, 5) ":" } /^[a-z0-9-]+\) ## / { printf "  %-13s %s\n", $1, $2 }' hack/suite.sh
}

# long runs the long forms of the end-to-end tests that its arguments select.
long() {
	echo "starting a cluster (built for minutes the first time)"
	provide ip:iproute2 || echo "the tests that cut links are skipped"
	KUBERELAY_E2E_LONG=1 go -C test/e2e test -count=1 -timeout=40m -v "$@"
}

chaos='Chaos|Kill|Hang|Hedged|StreamsGoOn|Restart|Etcd|AllDown|Informer|ServeEnds|ServeTokens|ServeDrain|ServeHung'

name=${1:-}
[ $# = 0 ] || shift
case $name in
##@ Long forms of the end-to-end tests, which need an idle machine
chaos) ## API servers fail in every way, under 80 clients (15 min).
	KUBERELAY_E2E_CHAOS=5m KUBERELAY_E2E_LOAD=30s long -run="$chaos" -skip=Recording "$@" .
	;;
manager) ## An operator runs while API servers are killed (10 min).
	KUBERELAY_E2E_CHAOS=10m long -run=Manager/proxy "$@" .
	;;
mesh) ## Hosts that gossip are partitioned (root, 15 min).
	long -run=Mesh "$@" .
	;;
hosts) ## Hosts are killed, upgraded and cut off under load (root, 5 min).
	long -parallel=1 -run=^TestHosts "$@" .
	;;
verdicts) ## status, the page, doctor and the alerts against what a client gets (5 min).
	provide_prometheus
	long -parallel=8 "$@" ./verdicts
	;;
operator) ## The doctor's advice; earlier releases; key rotation (root, 7 min).
	long -p=1 "$@" ./operator ./releases
	;;
forward) ## forward beside kubectl port-forward, under faults (3 min).
	long -run='^TestForward$' "$@" .
	;;
layouts) ## A server fails in each layout of a control plane (6 min).
	long -run=^TestLayouts "$@" .
	;;
recordings) ## Real clients' shells, with 100 MB and under faults (root).
	KUBERELAY_E2E_LONG=1 hack/e2e.sh -run=^TestRecording "$@"
	;;
e2e-long) ## The long forms that those above leave out (root).
	KUBERELAY_E2E_LONG=1 hack/e2e.sh -skip="$chaos"'|Mesh|^Test(Hosts|Layouts|Manager|Forward$|Recording)' "$@"
	KUBERELAY_E2E_LONG=1 go test -tags=slow -count=1 -timeout=30m -v -run=^TestServersComeBackUnderLoad ./daemon
	;;

##@ What else CI runs
root) ## The tests of make test that check more as root.
	hack/test.sh -tags=slow -count=1 "$@" root
	;;
modules) ## The lab, followed logs, ID tokens, the manual's commands (root).
	hack/test.sh "$@" hack/package test/lab test/logs test/lab/docs test/oidc
	;;
releases) ## The last release's files, gossip and metrics still work (root).
	hack/test.sh "$@" test/e2e/releases test/e2e/operator
	;;
prometheus) ## The alert rules and the dashboard on a real Prometheus.
	hack/prometheus.sh scrape
	;;
stacked) ## kuberelay beside HAProxy on stacked etcd (root, 20 min; CI gives -short).
	[ "$(id -u)" = 0 ] || missing "the nodes are network namespaces, which need root"
	provide ip:iproute2 haproxy
	go -C test/lab/parity test -count=1 -timeout=1h -v ./stacked "$@"
	;;
page) ## The status page in headless Chromium, with screenshots.
	hack/page.sh "$@"
	;;
rules) ## The alert rules and their tests, by promtool.
	hack/prometheus.sh rules
	;;
units) ## The systemd units, by systemd-analyze verify and security.
	hack/units.sh
	;;
packages) ## The packages, by lintian, rpm, mandoc and three shells.
	make package
	hack/package-lint.sh
	;;
workflows) ## GitHub's workflows, by actionlint.
	hack/workflows.sh
	;;

##@ What else runs every night
long) ## make test and the slow tests, with more seeds.
	provide_for_unit_tests
	KUBERELAY_LONG=1 hack/test.sh -tags=slow -count=1 "$@" .
	;;
macos) ## make test with the files and the GOOS of macOS, on Linux.
	hack/macos.sh "$@"
	;;
race) ## make race, with more seeds.
	have_compiler || missing "the race detector needs a C compiler: install gcc"
	provide rsync || echo "the test that needs it is skipped"
	KUBERELAY_LONG=${KUBERELAY_LONG:-1} CGO_ENABLED=1 hack/test.sh -tags=slow -race "$@" .
	;;
sim-incidents) ## Servers, hosts and credentials break in every way, on the simulated clock (25 min).
	incidents() { GOGC=400 go test -tags=slow -count=1 -timeout=1h "$@" || failed=1; }
	failed=0
	incidents -run='^Test((Stream|Host)?Incidents$|RefusedCredential)' "$@" ./test/sim -args -all-incidents
	incidents -run='^TestLongIncidents$' "$@" ./test/sim -args -all-incidents
	exit "$failed"
	;;
incidents) ## Which alerts fire in real incidents; ARGS=-short for one.
	hack/prometheus.sh incidents "$@"
	;;
conformance) ## Kubernetes' API conformance tests, direct and proxied.
	hack/test.sh -timeout=2h -run=TestConformance "$@" test/lab/clients
	;;
systemd) ## The package is installed and upgraded under systemd (root).
	hack/systemd-test.sh "$@"
	;;
image) ## The container image is built and run (root, buildah).
	hack/image-test.sh
	;;
reproducible) ## Two builds of a tag are the same, byte for byte.
	hack/release-test.sh
	;;
seeds) ## The random tests outside test/sim get more seeds, from SEED (2).
	KUBERELAY_E2E_RULES=240 KUBERELAY_E2E_SEED=${SEED:-2} \
		go -C test/e2e test -count=1 -timeout=30m -v -run='AllowNoMoreThanRoles|RunReadOnly' .
	go -C test/oidc test -count=1 . -args -seed="${SEED:-2}" -tokens=5000
	go -C test/logs test -count=1 . -args -seeds=5000
	provide_for_unit_tests
	KUBERELAY_SEED=${SEED:-2} go test -tags=slow -count=1 ./test/recordings
	;;
cost) ## Requests and watches cost at most 20% more than in the last release.
	read -r _ commit < <(grep -m1 '^v' hack/releases.txt)
	go run ./test/bench -check -before="$commit" -max-growth=1.2 \
		-only=get,serve,list,idle,idle-http2,events,unread,logs,http2-get,http2-list,http2-events "$@"
	;;
scale) ## Ten times the size takes at most 15 times the CPU time.
	go run ./test/bench -scale "$@"
	;;
overhead) ## Whole commands and a large team cost little more than their baselines (10 min).
	read -r _ commit < <(grep -m1 '^v' hack/releases.txt)
	go run ./test/bench -overhead -before="$commit" "$@"
	;;
connections) ## A new connection costs at most 10% more than in the last release.
	read -r _ commit < <(grep -m1 '^v' hack/releases.txt)
	go run ./test/bench -connections -before="$commit" "$@"
	;;
mutants) ## Simulated worlds find each planted fault, or those in MUTANTS.
	go -C test/lab/systemd test -count=1 -tags=mutants ./deadlock
	go test -count=1 -timeout=2h -v -tags=mutants,slow -run='^TestMutants' "$@" ./test/sim -args -mutants="${MUTANTS:-.}"
	;;
wiring) ## A test fails without each line of daemon that decides who is served.
	go test -count=1 -timeout=30m -tags=mutants -parallel=16 "$@" ./test/wiring
	;;

##@ Tools
shrink) ## Reduce the failing world of a SEED to a minimal scenario file.
	go test -tags=slow -count=1 -timeout=2h -v -run='^TestShrink$' ./test/sim -args -shrink -seed="${SEED:?give the seed that fails, as in SEED=17}" "$@"
	;;
flakes) ## Repeat tests for a time (20 min): ARGS="-time=5m -tags=slow daemon".
	go run ./test/flakes "$@"
	;;
stalls) ## Run make test, and stop it for 2 s at random moments.
	hack/stall-test.sh "$@"
	;;
picture) ## Renew the README's picture of the status page.
	KUBERELAY_SCREENSHOTS=bin/screenshots hack/page.sh -run=TestThePicture
	install -m 0644 bin/screenshots/picture.png docs/status-page.png
	;;

"")
	list
	;;
*)
	echo "error: there is no suite \"$name\"" >&2
	list >&2
	exit 2
	;;
esac
