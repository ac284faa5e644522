#!/usr/bin/env bash
# Tests logs, shells, forwarded ports and deploy/kubernetes on a real node; see test/lab/nodetest.
# Arguments go to go test; -short selects the form that CI runs.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

[ "$(id -u)" = 0 ] || missing "a real node needs root"
if ! unshare --net --mount --pid --fork true 2>/dev/null || ! grep -qw cgroup2 /proc/mounts; then
	missing "a real node needs namespaces, and cgroups of version 2"
fi
command -v micromamba >/dev/null || missing "a real node needs micromamba, which installs the kubelet from conda-forge"
# Docker's packages have containerd and runc too, and conflict with Debian's.
provide containerd runc /usr/lib/cni/bridge:containernetworking-plugins ip:iproute2 iptables \
	busybox:busybox-static zsh curl openssl
exec go -C test/lab/nodetest test -vet=off -count=1 -timeout=30m -parallel=8 -v . "$@" -args -node
