#!/usr/bin/env bash
# Runs other people's programs through kuberelay; see test/clients. Arguments go
# to go test: -short for the form that CI runs, -run=Helm for one program.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

programs=(curl jq socat) modules=(test/clients)
if [[ " $* " != *" -short "* ]]; then
	programs+=(tmux npm bwrap zsh fish)
	[ -n "${CHROMIUM:-}" ] || programs+=(chromium)
fi
if [ $# = 0 ]; then
	modules+=(test/e2e) # controller-runtime, and Python's WebSockets
	export KUBERELAY_E2E_CLIENTS=1
fi

missing=()
for program in "${programs[@]}"; do
	command -v "$program" >/dev/null || missing+=("${program/bwrap/bubblewrap}")
done
if [[ " $* " != *" -short "* ]]; then
	command -v javac >/dev/null || missing+=(default-jdk-headless)
	for daemon in haproxy:haproxy nginx:nginx-light sshd:openssh-server; do
		[ -x "/usr/sbin/${daemon%:*}" ] || missing+=("${daemon#*:}")
	done
fi
/usr/bin/python3 -c 'import kubernetes.stream' 2>/dev/null || missing+=(python3-kubernetes python3-websocket)
if [ ${#missing[@]} != 0 ] && ! apt_install "${missing[@]}"; then
	echo "these tests need more packages; on Debian: apt-get install ${missing[*]}" >&2
	exit 1
fi

exec hack/test.sh -count=1 -timeout=2h -run='^Test(Client|Manager|ServePythonClient)' "$@" "${modules[@]}"
