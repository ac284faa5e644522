#!/usr/bin/env bash
# Runs the end-to-end tests; see test/e2e. Arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

# The tests put hosts into network namespaces, run the Python client, and record and replay vim.
provide ip:iproute2 python/kubernetes:python3-kubernetes python/websocket:python3-websocket \
	age asciinema vim python/pyte:python3-pyte || echo "the tests that need them are skipped"
exec hack/test.sh "$@" test/e2e
