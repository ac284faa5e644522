#!/usr/bin/env bash
# Runs other people's programs through kuberelay; see test/lab/clients. Arguments go
# to go test: -short for the form that CI runs, -run=Helm for one program.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

needed=(curl jq socat python/kubernetes:python3-kubernetes python/websocket:python3-websocket)
if [[ " $* " != *" -short "* ]]; then
	need_node
	needed+=(tmux bwrap:bubblewrap zsh fish javac:default-jdk-headless haproxy nginx:nginx-light sshd:openssh-server)
	[ -n "${CHROMIUM:-}" ] || needed+=(chromium)
fi
provide "${needed[@]}"

modules=(test/lab/clients)
if [ $# = 0 ]; then
	modules+=(test/e2e) # controller-runtime, and Python's WebSockets
	export KUBERELAY_E2E_CLIENTS=1
fi
exec hack/test.sh -timeout=2h -run='^Test(Client|Manager|ServePythonClient)' "$@" "${modules[@]}"
