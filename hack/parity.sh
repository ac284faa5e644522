#!/usr/bin/env bash
# Runs kuberelay proxy beside kubectl proxy on bad networks; see test/lab/parity. Arguments go
# to the test: -seed=17 for one world, -seeds=100 for more.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

[ "$(id -u)" = 0 ] || missing "the worlds are network namespaces, which need root"
provide ip:iproute2 nft:nftables dnsmasq:dnsmasq-base tinyproxy:tinyproxy-bin haproxy nginx:nginx-light

echo "starting a cluster (built for minutes the first time), then about a minute for every ten worlds"
exec go -C test/lab/parity test -count=1 -timeout=2h -v . -args "$@"
