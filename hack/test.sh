#!/usr/bin/env bash
# Runs go test in the given modules or suites of test/lab and test/e2e (folders), and counts their tests.
# In place of a module, "root" names the main module's tests that check more as root. Arguments that
# begin with "-" go to go test. It installs nothing.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

flags=() modules=()
for a in "$@"; do
	case $a in
	-cover) flags+=(-cover -tags=slow) ;; # The required coverage counts the slow tests.
	-*) flags+=("$a") ;;
	*) modules+=("$a") ;;
	esac
done
if [ ${#modules[@]} = 0 ]; then
	echo "usage: hack/test.sh [FLAG...] MODULE..." >&2
	exit 2
fi
for module in "${modules[@]}"; do
	[ "$module" = root ] || [ -f "$module/go.mod" ] || [[ $module =~ ^test/(lab|e2e)/. && -d $module ]] ||
		missing "there is no module in $module: write a flag as -run=NAME, and test one package with go test"
done

# Otherwise the race detector keeps every process for a second when it exits.
export GORACE="atexit_sleep_ms=0 ${GORACE:-}"

# make lint runs go vet. The bash of macOS takes an empty array for an unset one.
gotest() { go test -json -vet=off -timeout=30m "$@" ${flags[@]+"${flags[@]}"}; }

# go test starts packages in the order of its arguments. The core packages have few dependencies,
# and report first.
core=(./balancer ./health ./gossip ./auth)

# These take longest, and start next so that the run does not end with one package waiting alone.
longest=(
	./daemon ./test/sim ./cli ./internal/cluster ./proxy/passthrough ./proxy/forward
	./internal/workstation/portforward ./proxy/accesscontrol ./proxy/resume
	./internal/frontend ./internal/relay ./internal/recording ./proxy/stream ./proxy/share
	./test/recordings ./test/architecture
)

# test_main tests packages of the main module. Many tests mostly wait, so more of them run than there
# are cores. With GOGC, the compiler, the linker and the tests spend less time on garbage collection.
test_main() { GOGC=${GOGC:-400} gotest -p=$(($(getconf _NPROCESSORS_ONLN) + 3)) -parallel=8 "$@"; }

# A test checks more as root if it asks who runs it, gives a file away, or mounts a file system.
# Such packages run whole, for their coverage. Of the slow ones, only those files run.
test_as_root() {
	local needs_root='Gete?uid\(\) [!=]= 0|os\.(Chown|Lchown)\(|\.Mount\(' package files whole=() slow=() tests='' rc=0
	need_root "these tests change owners and mount file systems"
	for package in $(go list ./... | sed "s|^$(go list -m)|.|"); do
		files=$(grep -slE "$needs_root" "$package"/*_test.go) || continue
		if [[ " ${longest[*]} " = *" $package "* ]]; then
			# shellcheck disable=SC2086 # one word for each file
			slow+=("$package") tests+=$(sed -nE 's/^func (Test[^(]+).*/\1/p' $files | tr '\n' '|')
		else
			whole+=("$package")
		fi
	done
	test_main -run="^(${tests%|})\$" "${slow[@]}" || rc=1
	test_main -cover "${whole[@]}" && return "$rc"
}

# These packages run on one goroutine, so the race detector would only repeat their tests slowly.
sequential=(./config ./internal/tools/manpages ./internal/tools/schemagen ./internal/text/strictyaml ./test/architecture)

# is_sequential reports whether a package is on that list, and still starts no goroutine.
# The excluded file only quotes such code.
is_sequential() {
	[[ " ${sequential[*]} " = *" $1 "* ]] &&
		! grep -qE --exclude=goroutines_test.go '^[[:space:]]*go [[:alnum:]_.]+\(|\.(Go|AfterFunc|Parallel)\(' "$1"/*.go
}

# race_packages prints the packages of the main module in which the race detector can find something.
race_packages() {
	local package
	for package in "${core[@]}" "${longest[@]}" $(go list -e -tags=slow ./... | sed "s|^$(go list -m)|.|"); do
		is_sequential "$package" || echo "$package"
	done
}

# main_packages prints the packages of the main module. Without the slow tests, it leaves out those that
# have no other test, which go test would only compile.
main_packages() {
	if [[ ${flags[*]:-} = '-tags=slow -race'* ]]; then # as the check race gives them
		race_packages
		return
	fi
	echo "${core[@]}" "${longest[@]}"
	if [[ ${flags[*]:-} = *-tags=* ]]; then
		echo ./...
	else
		go list -e -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./...
	fi
}

# test_covered tests the main module with coverage. testcount judges each package by its own tests, but the
# commands are tested mostly by whole command lines in ./cli. So cli and their packages count as one.
test_covered() {
	local commands job rc=0
	commands=$(go list ./cli/... | grep -vE '/(logging|sdnotify|tracing)$')
	# shellcheck disable=SC2086 # one word for each package
	test_main -coverpkg="${commands//$'\n'/,}" -coverprofile="$work/cli.cover" $commands >"$work/cli.json" &
	job=$!
	# shellcheck disable=SC2046 # one word for each package
	test_main $(go list -tags=slow $(main_packages) | grep -vFx "$commands") || rc=1
	wait "$job" || rc=1
	cat "$work/cli.json"
	go tool cover -func="$work/cli.cover" |
		awk 'END { low = $3 + 0 < 90; print (low ? "FAIL" : "ok  "), "the commands: their tests cover", $3, "of their statements, want 90%"; exit low }' || rc=1
	return "$rc"
}

test_module() {
	echo "== $1: go test ${flags[*]:-} (the first time, it compiles for minutes)"
	# The lab's own tests are about the version that it builds.
	[ "$1" != test/lab ] || local -x KUBEBUILDER_ASSETS=
	# shellcheck disable=SC2046 # one word for each pattern
	case $1 in
	.) if [[ " ${flags[*]:-} " = *" -cover "* ]]; then test_covered; else test_main $(main_packages); fi ;;
	root) test_as_root ;;
	# Never from the cache: these tests build kuberelay, so go test cannot see it change.
	*) (cd "$1" && gotest -count=1 $(packages_of "$1")) ;;
	esac
}

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go build -o "$work/testcount" ./internal/tools/testcount
{
	failed=0
	for module in "${modules[@]}"; do
		test_module "$module" || failed=1
	done
	exit "$failed"
} | "$work/testcount"
