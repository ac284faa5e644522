# shellcheck shell=bash
# Sourced by the scripts that need more than Go.

# apt_install PACKAGE... installs Debian's packages, and fails if that is not possible. Steps of
# .ci/run may call it at the same time, and apt-get would not wait for another one.
apt_install() {
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || return 1
	echo "installing $* with apt-get"
	{
		flock 9 && apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "$@" 9<&-
	} 9</var/lib/apt >/dev/null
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

# missing REASON fails the script: whoever asks for a check wants it to run.
missing() {
	echo "error: $*" >&2
	exit 1
}
