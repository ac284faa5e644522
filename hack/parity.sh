#!/usr/bin/env bash
# Runs kuberelay proxy beside kubectl proxy on bad networks; see test/parity. Arguments go
# to the test: -seed=17 for one world, -seeds=100 for more.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

[ "$(id -u)" = 0 ] || missing "the worlds are network namespaces, which need root"
for needed in ip:iproute2 nft:nftables dnsmasq:dnsmasq-base tinyproxy:tinyproxy-bin haproxy:haproxy nginx:nginx-light; do
	have "${needed%:*}" "${needed#*:}" || missing "${needed%:*} is missing; on Debian: apt-get install ${needed#*:}"
done

echo "starting a cluster (built for minutes the first time), then about a minute for every ten worlds"
exec go -C test/parity test -count=1 -timeout=2h -v . -args "$@"
