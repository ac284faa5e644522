#!/usr/bin/env bash
# Checks what is shipped for Prometheus and Grafana: promtool on the rules and
# their tests, then every expression of the rules and of the dashboard against
# a real Prometheus that scrapes a real kuberelay (test/prometheus). It takes
# a few minutes and leaves nothing running. With the argument incidents, it runs
# test/lab/cmd/incidents instead.
set -euo pipefail
cd "$(dirname "$0")/.."

# Debian's package starts a service when it is installed, so its programs are
# only unpacked, below bin.
if ! command -v prometheus >/dev/null || ! command -v promtool >/dev/null; then
	tools=$PWD/bin/prometheus
	if [ ! -x "$tools/usr/bin/promtool" ] && command -v apt-get >/dev/null; then
		echo "prometheus and promtool are not installed: unpacking Debian's package into bin/prometheus"
		mkdir -p "$tools"
		(
			cd "$tools"
			if [ "$(id -u)" = 0 ]; then apt-get -qq update; fi
			# _apt, as whom root's apt-get downloads, may not write here.
			apt-get -qq -o APT::Sandbox::User=root download prometheus
			dpkg-deb -x prometheus_*.deb .
			rm prometheus_*.deb
		)
	fi
	PATH=$tools/usr/bin:$PATH
fi
if ! command -v prometheus >/dev/null || ! command -v promtool >/dev/null; then
	echo "this needs the programs prometheus and promtool: install the package prometheus, or put them into PATH" >&2
	exit 1
fi

built=$(mktemp -d)
trap 'rm -rf "$built"' EXIT
echo "building kuberelay (a first build compiles client-go: 1 to 3 minutes)"
go build -pgo=off -ldflags=-w -o "$built/kuberelay" ./cmd/kuberelay
if [ "${1-}" = incidents ]; then
	go -C test/lab build -ldflags=-w -o "$built/incidents" ./cmd/incidents
	"$built/incidents" -kuberelay "$built/kuberelay" "${@:2}"
	exit
fi

promtool check rules deploy/prometheus/kuberelay.rules.yml
go build -ldflags=-w -o "$built/check" ./test/prometheus
# The rules' tests only compute, and the check mostly waits.
(trap - INT && GOGC=400 nice promtool test rules deploy/prometheus/kuberelay.rules_test.yml) &
failed=0
"$built/check" -kuberelay "$built/kuberelay" || failed=1
wait $! || failed=1
exit "$failed"
