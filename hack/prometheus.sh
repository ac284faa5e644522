#!/usr/bin/env bash
# Checks what is shipped for Prometheus and Grafana, and leaves nothing running. The argument is one of:
#   rules      promtool on the rules and their tests
#   scrape     every expression, on a real Prometheus that scrapes kuberelay (test/prometheus)
#   incidents  the alerts in real incidents (test/lab/cmd/incidents, which gets further arguments)
set -euo pipefail
cd "$(dirname "$0")/.."

source hack/tools.sh
provide_prometheus

if [ "${1-}" = rules ]; then
	promtool check rules deploy/prometheus/kuberelay.rules.yml
	GOGC=400 exec promtool test rules deploy/prometheus/*_test.yml
fi

built=$(mktemp -d)
trap 'rm -rf "$built"' EXIT
echo "building kuberelay (a first build compiles client-go: 1 to 3 minutes)"
go build -ldflags=-w -o "$built/kuberelay" ./cmd/kuberelay
if [ "${1-}" = incidents ]; then
	go -C test/lab build -ldflags=-w -o "$built/incidents" ./cmd/incidents
	"$built/incidents" -kuberelay "$built/kuberelay" "${@:2}"
	exit
fi
go build -ldflags=-w -o "$built/check" ./test/prometheus
"$built/check" -kuberelay "$built/kuberelay"
