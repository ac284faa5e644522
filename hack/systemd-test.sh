#!/usr/bin/env bash
# Runs the tests on hosts with systemd; see test/lab/systemd. Arguments go to go test. It needs
# root, debootstrap and systemd-nspawn, and installs the latter two if there is apt-get.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

lack() { missing "hosts with systemd cannot be tested here: $*"; }
[ "$(id -u)" = 0 ] || lack "that needs root"
have debootstrap debootstrap || lack "debootstrap is not installed"
have systemd-nspawn systemd-container || lack "systemd-nspawn is not installed"
have ip iproute2 || lack "ip is not installed"
provide_prometheus || lack "prometheus is not installed"
unshare --mount --net --pid --fork mount -t tmpfs tmpfs /mnt 2>/dev/null || lack "root may not make namespaces and mounts"

cd test/lab/systemd
echo "booting hosts with systemd: about half an hour, the first time two more"
go test -count=1 -tags=mutants ./deadlock # before any host is booted
exec go test -count=1 -p=1 -timeout=40m -tags=mutants -v "$@" . ./user
