#!/usr/bin/env bash
# Checks what is shipped for Prometheus and Grafana, and leaves nothing running. The argument is one of:
#   rules      promtool on the rules and their tests
#   scrape     every expression, on a real Prometheus that scrapes kuberelay (test/prometheus)
#   incidents  the alerts in real incidents (test/lab/cmd/incidents, which gets further arguments)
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
			if [ "$(id -u)" = 0 ]; then flock "$(command -v apt-get)" apt-get -qq update; fi # as in tools.sh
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
