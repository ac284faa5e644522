# shellcheck shell=bash
# Functions for the commands in .ci/checks, and for the scripts that read that table or need more than Go.

# checks_of TIER prints the names of a tier's checks, or of all checks if TIER is empty.
checks_of() { awk -v tier="$1" '/^[a-z0-9-]+ / && (tier == "" || index("," $2 ",", "," tier ",")) { print $1 }' .ci/checks; }

# need_checks TIER NAME... fails the script unless each name is that of a check in the tier.
need_checks() {
	local tier=$1 known name
	shift
	known=$(checks_of "$tier")
	[ -n "$known" ] || missing "there is no tier \"$tier\": see .ci/checks"
	for name in "$@"; do
		grep -qFx -- "$name" <<<"$known" ||
			missing "there is no check \"$name\"${tier:+ in the tier $tier}: give one of $(sort <<<"$known" | xargs)"
	done
}

# last_release prints the commit of the newest release.
last_release() { awk '/^v/ { print $2; exit }' hack/releases.txt; }

# long_e2e runs the long forms of the end-to-end tests that its arguments select.
long_e2e() {
	provide ip:iproute2 || echo "the tests that cut links are skipped"
	KUBERELAY_E2E_LONG=1 go -C test/e2e test -count=1 -timeout=40m -v "$@"
}

# count_if_json ARGUMENT... copies the output of a go test with those arguments, or summarizes it if that is JSON.
count_if_json() {
	if [[ " $* " = *" -json "* ]]; then
		go run ./internal/tools/testcount
	else
		cat
	fi
}

# apt_install PACKAGE... installs Debian's packages, and lists them with their dependencies. It fails
# instead of removing a package that conflicts with them. Steps of .ci/run may call it at the same
# time, and apt-get would not wait for another one.
apt_install() {
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || return 1
	echo "installing $* with apt-get"
	{
		flock 9 && apt-get -qq update &&
			LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-remove --no-upgrade \
				--no-install-recommends "$@" 9<&-
	} 9<"$(command -v apt-get)" | sed -n 's/^Setting up \(.*\) \.\.\..*/  installed \1/p'
}

# provide WHAT[:PACKAGE]... installs the packages of only those things that are missing, or says how
# to, and fails. WHAT is a program, or python/MODULE. By default, the package has the program's name.
provide() {
	local wanted what packages=()
	for wanted in "$@"; do
		what=${wanted%:*}
		case $what in
		python/*) /usr/bin/python3 -c "import ${what#*/}" 2>/dev/null ;;
		*) PATH=$PATH:/usr/sbin command -v "$what" >/dev/null ;;
		esac || packages+=("${wanted#*:}")
	done
	if [ ${#packages[@]} != 0 ] && ! apt_install "${packages[@]}"; then
		echo "packages are missing; on Debian, run as root: apt-get install --no-remove ${packages[*]}" >&2
		return 1
	fi
}

# provide_for_unit_tests installs the programs without which tests in test/recordings are skipped, and those of
# the recipe in docs/audit.md fail.
provide_for_unit_tests() { provide zsh busybox:busybox-static rsync jq; }

# provide_for_e2e installs what the end-to-end tests need to put hosts into network namespaces, to run the Python
# client, and to record and replay vim.
provide_for_e2e() {
	provide ip:iproute2 python/kubernetes:python3-kubernetes python/websocket:python3-websocket \
		age asciinema vim python/pyte:python3-pyte || echo "the tests that need them are skipped"
}

# provide_for_node installs a container runtime, or fails the script if this machine cannot be a node.
provide_for_node() {
	need_root "the tests start a real node"
	if ! unshare --net --mount --pid --fork true 2>/dev/null || ! grep -qw cgroup2 /proc/mounts; then
		missing "a real node needs namespaces, and cgroups of version 2"
	fi
	command -v micromamba >/dev/null || missing "a real node needs micromamba, which installs the kubelet from conda-forge"
	# Docker's packages have containerd and runc too, and conflict with Debian's.
	provide containerd runc /usr/lib/cni/bridge:containernetworking-plugins ip:iproute2 iptables \
		busybox:busybox-static zsh curl openssl
}

# provide_for_systemd installs what boots hosts with systemd, or fails the script.
provide_for_systemd() {
	need_root "the tests boot hosts with systemd"
	provide debootstrap systemd-nspawn:systemd-container ip:iproute2
	provide_prometheus
	unshare --mount --net --pid --fork mount -t tmpfs tmpfs /mnt 2>/dev/null ||
		missing "hosts with systemd cannot be tested here: root may not make namespaces and mounts"
}

# provide_actionlint puts actionlint into PATH. If it is missing, it is installed below bin.
provide_actionlint() {
	local tools=$PWD/bin/actionlint
	PATH=$PATH:$tools/bin
	if ! command -v actionlint >/dev/null; then
		command -v micromamba >/dev/null || missing "the workflows cannot be checked: install actionlint, or micromamba, which fetches it"
		echo "installing actionlint into bin/actionlint with micromamba"
		micromamba create --yes --quiet --prefix "$tools" --override-channels --channel=conda-forge actionlint=1.7.12
	fi
}

# provide_prometheus puts prometheus and promtool into PATH. Debian's package starts a service when it is
# installed, so its programs are only unpacked, below bin.
provide_prometheus() {
	if ! command -v prometheus >/dev/null || ! command -v promtool >/dev/null; then
		local tools=$PWD/bin/prometheus
		if [ ! -x "$tools/usr/bin/promtool" ] && command -v apt-get >/dev/null; then
			echo "prometheus and promtool are not installed: unpacking Debian's package into bin/prometheus"
			mkdir -p "$tools"
			(
				cd "$tools"
				if [ "$(id -u)" = 0 ]; then flock "$(command -v apt-get)" apt-get -qq update; fi
				# _apt, as whom root's apt-get downloads, may not write here.
				apt-get -qq -o APT::Sandbox::User=root download prometheus
				dpkg-deb -x prometheus_*.deb .
				rm prometheus_*.deb
			)
		fi
		PATH=$tools/usr/bin:$PATH
	fi
	if ! command -v prometheus >/dev/null || ! command -v promtool >/dev/null; then
		echo "this needs the programs prometheus and promtool: install the package prometheus, or put them into PATH" >&2
		return 1
	fi
}

# have PROGRAM PACKAGE... succeeds if the program is there, or could be installed.
have() {
	command -v "$1" >/dev/null || { apt_install "${@:2}" && command -v "$1" >/dev/null; }
}

# have_compiler succeeds if there is a C compiler, which the race detector needs. One that CC
# names is not installed.
have_compiler() {
	local compiler
	read -r compiler _ < <(CGO_ENABLED=1 go env CC)
	command -v "$compiler" >/dev/null || { [ -z "${CC:-}" ] && have "$compiler" gcc libc6-dev; }
}

# have_chromium succeeds if there is a Chromium. One that CHROMIUM names is not installed.
have_chromium() {
	if [ -n "${CHROMIUM:-}" ]; then
		command -v "$CHROMIUM" >/dev/null
	else
		have chromium chromium fonts-dejavu-core
	fi
}

# need_chromium fails the script without a Chromium.
need_chromium() {
	have_chromium || missing "the check page needs ${CHROMIUM:-chromium}: install Chromium, or set CHROMIUM to its path"
}

# need_root REASON fails the script unless root runs it.
need_root() { [ "$(id -u)" = 0 ] || missing "this needs root: $1"; }

# need_node fails the script without npm and a recent Node.js. Debian's is too old, so it is not installed.
need_node() {
	local wanted=26 found
	found=$(node --version 2>/dev/null) || found=none
	if ! [[ $found =~ ^v([0-9]+) ]] || ((BASH_REMATCH[1] < wanted)); then
		missing "these tests need Node.js $wanted, and the version in PATH is $found: install it from https://nodejs.org"
	fi
	command -v npm >/dev/null || missing "these tests need npm, which comes with Node.js: put it into PATH"
}

# missing REASON fails the script: whoever asks for a check wants it to run.
missing() {
	echo "error: $*" >&2
	exit 1
}

# packages_of FOLDER prints the package patterns to test in a folder. It omits the suites that share the
# folder's module and are run separately. The long form of verdicts is such a suite.
packages_of() {
	case $1 in
	test/lab) echo . ./cmd/... ./internal/... ;;
	test/e2e) if [ -n "${KUBERELAY_E2E_LONG:-}" ]; then echo .; else echo . ./verdicts; fi ;;
	*) echo ./... ;;
	esac
}
