#!/usr/bin/env bash
# Runs the tests of the given modules (folders) with the race detector, and
# counts them together. In place of a module, "norace" names the main module's
# tests that cannot run with the race detector, and "root" those that check more as root. Arguments
# that begin with "-" go to go test.
# The main module's tests are compiled for speed and run with -short, unless
# KUBERELAY_TEST_FULL is set.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

flags=() modules=()
for a in "$@"; do
	case $a in
	-*) flags+=("$a") ;;
	*) modules+=("$a") ;;
	esac
done

# The race detector needs cgo, hence a C compiler, which a fresh machine lacks.
if have_compiler; then
	export CGO_ENABLED=1
	flags=(-race "${flags[@]}")
else
	echo "skipped: the race detector, which needs a C compiler: install gcc"
fi

# The end-to-end tests also run the official Python client.
if [[ " ${modules[*]} " == *" test/e2e "* ]] && ! /usr/bin/python3 -c 'import kubernetes.stream' 2>/dev/null; then
	apt_install python3-kubernetes python3-websocket || echo "the Kubernetes client for Python is not installed: its test is skipped"
fi
# Those of several hosts put them into network namespaces.
if [[ " ${modules[*]} " == *" test/e2e "* ]] && ! have ip iproute2; then
	echo "ip is not installed: the tests that cut links are skipped"
fi
# Those of recordings edit a file with vim, and read them with other people's programs.
if [[ " ${modules[*]} " == *" test/e2e "* ]] && ! { hash age asciinema vim && /usr/bin/python3 -c 'import pyte'; } 2>/dev/null; then
	apt_install age asciinema vim python3-pyte || echo "age, asciinema, vim or pyte is not installed: some tests of recordings are skipped"
fi

# test/recordings, in the main module, runs zsh, BusyBox and rsync.
if [[ " ${modules[*]} " =~ " "(\.|norace|root)" " ]] && ! hash zsh busybox rsync 2>/dev/null; then
	apt_install zsh busybox-static rsync || echo "zsh, BusyBox or rsync is not installed: some tests of recordings are skipped"
fi

# Otherwise every process lingers for a second when it exits.
export GORACE="atexit_sleep_ms=0 ${GORACE:-}"

# make lint runs go vet.
gotest() { go test -json -vet=off -pgo=off -timeout=30m "$@"; }

# tests_in FILE... prints the pattern for -run that selects the files' tests.
tests_in() { echo "^($(sed -nE 's/^func (Test[^(]+).*/\1/p' "$@" | paste -sd'|' -))\$"; }

# Tests that the race detector would distort or only make slow, and those of code that it
# replaces, have the constraint !race. They are too few to cover their packages.
run_without_race() {
	local file rc=0
	echo "== the tests with the constraint !race"
	while read -r file; do
		gotest "${flags[@]}" -race=false -cover=false -parallel=8 -run="$(tests_in "$file")" "${file%/*}" || rc=1
	done < <(grep -rlx --include='*_test.go' '//go:build !race' .)
	return "$rc"
}

# The race detector makes these libraries several times slower, and with them every TLS
# handshake. They only compute, on values of their own.
uninstrumented=(
	crypto/ecdh crypto/internal/fips140/{aes/...,bigmod,edwards25519/...,mlkem,nistec/...,sha256,sha3,sha512}
	compress/flate internal/strconv unicode/... regexp/... go/{ast,parser,scanner} go.yaml.in/yaml/...
)

# Optimizing these packages takes longer than it saves in their tests. None of them has a test
# that counts allocations, which would depend on inlining.
unoptimized=(
	github.com/kuberelay/kuberelay/{cli,config,daemon,gossip,test}/...
	github.com/kuberelay/kuberelay/internal/{cli,cmd,daemon,passthrough,proxy,relay,testing}/...
	k8s.io/{api,client-go,kubectl}/... github.com/{hashicorp,miekg,spf13}/...
)

# quick_flags prints the flags that keep make test within its time. The last -gcflags that
# matches a package replaces the others, and GOFLAGS allows quotes only around a whole flag.
quick_flags() {
	local all="-dwarf=false -d=checkptr=0"
	printf " '-gcflags=%s=$all'" all
	printf " '-gcflags=%s=$all -race=false'" "${uninstrumented[@]}"
	printf " '-gcflags=%s=$all -N -l'" "${unoptimized[@]}"
}

# go test starts packages in the order of its arguments. These take longest, and start
# first so that the run does not end with one package waiting alone.
longest=(
	./daemon ./test/sim ./cli ./internal/daemon/cluster ./internal/passthrough ./internal/proxy/forward
	./internal/cli/portforward ./internal/proxy/admission ./test/storm ./internal/proxy/resume
	./internal/daemon/frontend ./internal/relay ./internal/recording ./proxy/stream ./proxy/share
	./test/architecture ./test/try
)

main_goflags=$(go env GOFLAGS) short=false
if [ -z "${KUBERELAY_TEST_FULL:-}" ]; then
	main_goflags+=$(quick_flags) short=true
fi

run_main_module() {
	# In GOFLAGS, so that a test that builds kuberelay finds its packages in the cache.
	local -x GOFLAGS=$main_goflags
	# The linker and the tests spend less time on garbage collection.
	local -x GOGC=${GOGC:-400}
	# Many tests mostly wait, so more of them can run than there are cores.
	gotest -p=$(($(getconf _NPROCESSORS_ONLN) + 3)) -parallel=8 -short=$short "${flags[@]}" "${longest[@]}" ./...
}

# A test checks more as root if it asks who runs it, gives a file away, or mounts a file system.
# Such packages run whole, except for the slow ones, of which only those files run.
run_as_root() {
	local needs_root='Gete?uid\(\) [!=]= 0|os\.(Chown|Lchown)\(|\.Mount\(' package files whole=() rc=0
	local -x GOFLAGS=$main_goflags GOGC=${GOGC:-400}
	[ "$(id -u)" = 0 ] || missing "these tests need root"
	echo "== the tests that check more as root"
	for package in $(go list ./... | sed "s|^$(go list -m)|.|"); do
		files=$(grep -slE "$needs_root" "$package"/*_test.go) || continue
		if [[ " ${longest[*]} " = *" $package "* ]]; then
			# shellcheck disable=SC2086 # one word for each file
			gotest -parallel=8 "${flags[@]}" -cover=false -run="$(tests_in $files)" "$package" || rc=1
		else
			whole+=("$package")
		fi
	done
	gotest -p=4 -parallel=8 -short=$short "${flags[@]}" "${whole[@]}" && return "$rc"
}

run_module() {
	if [ "$1" = root ]; then
		run_as_root
		return
	fi
	if [ "$1" = norace ]; then
		run_without_race
		return
	fi
	if [ ! -f "$1/go.mod" ]; then
		echo "there is no module in $1" >&2
		return 1
	fi
	echo "== module $1: go test ${flags[*]} ./... (the first time, it compiles for minutes)"
	if [ "$1" != . ]; then
		# The lab's own tests are about the version that it builds.
		[ "$1" != test/lab ] || local -x KUBEBUILDER_ASSETS=
		# Never from the cache: these tests build kuberelay, so go test cannot see it change.
		(cd "$1" && gotest -count=1 "${flags[@]}" ./...)
		return
	fi
	run_main_module
}

run() {
	local rc=0 m
	for m in "${modules[@]}"; do
		run_module "$m" || rc=1
	done
	return "$rc"
}

mkdir -p bin
if [ "${modules[0]:-}" = . ] && [ "${flags[0]:-}" = -race ]; then
	# With the tests' flags, so that the standard library is compiled only once.
	GOFLAGS=$main_goflags go build -race -o bin/testcount ./internal/cmd/testcount
else
	go build -o bin/testcount ./internal/cmd/testcount
fi
run | bin/testcount
