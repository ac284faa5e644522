#!/usr/bin/env bash
# Tests logs, shells and forwarded ports on a real node; see test/lab/nodetest.
# Arguments go to go test; -short selects the form that CI runs.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

packages=(containerd runc containernetworking-plugins iproute2 busybox-static zsh)
if [ "$(id -u)" != 0 ]; then
	skip "a real node needs root"
elif ! unshare --net --mount --pid --fork true 2>/dev/null || ! grep -qw cgroup2 /proc/mounts; then
	skip "a real node needs namespaces, and cgroups of version 2"
elif ! command -v micromamba >/dev/null; then
	skip "a real node needs micromamba, which installs the kubelet from conda-forge"
elif ! { hash containerd runc ip busybox zsh && [ -x /usr/lib/cni/bridge ]; } 2>/dev/null && ! apt_install "${packages[@]}"; then
	skip "a real node needs Debian's ${packages[*]}"
else
	go -C test/lab test -count=1 -timeout=30m -parallel=8 -v ./nodetest "$@" -args -node
fi
