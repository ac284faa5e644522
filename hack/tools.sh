# shellcheck shell=bash
# Sourced by the scripts that need more than Go.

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
