#!/usr/bin/env bash
# Checks the systemd units: that systemd reads them, that they are as hardened as
# promised, and that the template differs from the service in its paths alone.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

# 1.5 of 10, where 0 is the best: systemd-analyze security.
threshold=15

have systemd-analyze systemd || missing "the units cannot be checked without systemd-analyze"

failed=0
fail() {
	echo "$*"
	failed=1
}

# Of the program, only that there is one is checked; it is not installed here.
units=$(mktemp -d)
trap 'rm -rf "$units"' EXIT
for unit in systemd/*.service systemd/*.socket systemd/user/*; do
	sed 's|/usr/bin/kuberelay|/bin/true|' "$unit" >"$units/$(basename "$unit")"
done
for unit in kuberelay.service kuberelay@one.service kuberelay.socket kuberelay-tls.socket kuberelay-api.socket kuberelay@one.socket; do
	if ! complaints=$(systemd-analyze verify --man=no --recursive-errors=no "$units/$unit" 2>&1) || [ -n "$complaints" ]; then
		fail "systemd-analyze verify $unit: $complaints"
	fi
done
for unit in kuberelay-proxy@one.service kuberelay-proxy@one.socket; do
	if ! complaints=$(XDG_RUNTIME_DIR=$units systemd-analyze --user verify --man=no --recursive-errors=no "$units/$unit" 2>&1) || [ -n "$complaints" ]; then
		fail "systemd-analyze --user verify $unit: $complaints"
	fi
done
for unit in systemd/kuberelay.service systemd/kuberelay@.service; do
	if ! systemd-analyze security --offline=true --threshold="$threshold" "$unit" >"$units/report"; then
		grep -v '✓' "$units/report" || cat "$units/report"
		fail "$unit: exposure above $threshold"
	fi
	tail -n 1 "$units/report"
done

# The template with its instance's names taken out is the service.
plain() { sed -E -e 's/ \(%i\)//; s/@NAME//g; s/kuberelay@\./kuberelay./g; s|/etc/kuberelay/%i.yaml|/etc/kuberelay/config.yaml|; s|kuberelay/%i|kuberelay|' "$1"; }
if ! diff <(plain systemd/kuberelay.service) <(sed '/^\[Unit\]$/,$!d' systemd/kuberelay@.service >"$units/template" && plain "$units/template"); then
	fail "systemd/kuberelay@.service is not systemd/kuberelay.service with %i: see above"
fi
if [ "$failed" = 0 ]; then
	echo "the units are right"
fi
exit "$failed"
