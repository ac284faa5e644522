#!/usr/bin/env bash
# Runs the tests on hosts with systemd: hack/systemd-test.sh [all [FLAGS OF go
# test]]. It needs root, debootstrap and systemd-nspawn, and installs the latter
# two if there is apt-get.
#
# Without "all" it is the short form for CI, one host's life by .deb and by
# .rpm, and kuberelay autostart with a user manager.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

all=0
if [ "${1:-}" = all ]; then
	all=1
	shift
fi
lack() {
	skip "hosts with systemd cannot be tested here: $*"
	exit
}
[ "$(id -u)" = 0 ] || lack "that needs root"
have debootstrap debootstrap || lack "debootstrap is not installed"
have systemd-nspawn systemd-container || lack "systemd-nspawn is not installed"
have ip iproute2 || lack "ip is not installed"
unshare --mount --net --pid --fork mount -t tmpfs tmpfs /mnt 2>/dev/null || lack "root may not make namespaces and mounts"

cd test/systemd
if [ "$all" = 1 ]; then
	echo "booting hosts with systemd: about fifteen minutes, the first time two more"
	go test -count=1 -tags=mutants ./deadlock # before any host is booted
	exec go test -count=1 -p=1 -timeout=40m -tags=mutants -v "$@" . ./user
fi
echo "booting hosts with systemd: about two minutes, the first time two more"
go test -json -count=1 -p=1 -timeout=30m -run='TestOneHost|TestRPM|TestAutostart' . ./user | go -C ../.. run ./internal/cmd/testcount
