# shellcheck shell=bash
# Sourced by the scripts that need more than Go.

# apt_install PACKAGE... installs Debian's packages, and fails if that is not possible.
apt_install() {
	[ "$(id -u)" = 0 ] && command -v apt-get >/dev/null || return 1
	echo "installing $* with apt-get"
	{ apt-get -qq update && DEBIAN_FRONTEND=noninteractive apt-get -qq install -y --no-install-recommends "$@"; } >/dev/null
}

# have PROGRAM PACKAGE... succeeds if the program is there, or could be installed.
have() {
	command -v "$1" >/dev/null || { apt_install "${@:2}" && command -v "$1" >/dev/null; }
}

# skip REASON fails the script: whoever asks for a check wants it to run. Only .ci/run
# may go on without one, and counts it in its last line.
skip() {
	if [ -z "${KUBERELAY_SKIPPED:-}" ]; then
		echo "error: $*" >&2
		exit 1
	fi
	echo "skipped: $*" | tee -a "$KUBERELAY_SKIPPED"
}
