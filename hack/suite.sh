#!/usr/bin/env bash
# Runs a check of .ci/checks: hack/suite.sh NAME [ARGUMENT...]. With TIER, it runs the check as that tier
# does. Without a name, it lists the checks.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

name=${1:-} tier=${TIER:-}
[ $# = 0 ] || shift
unset NAME TIER ARGS # A command may call make again.

if [ -z "$name" ]; then
	echo "make suite NAME=... runs one of these. TIER=ci or TIER=nightly runs it as that tier does."
	sed -nE -e 's/^## (.*)/\
\1:/p' -e 's/^[a-z0-9-]+ /  &/p' .ci/checks
	exit
fi
need_checks "$tier" "$name"

# lines prints the indented lines of the check.
lines() { awk -v name="$name" '/^[^\t]/ { found = ($1 == name) } found && sub(/^\t/, "")' .ci/checks; }

if [ "$tier" = explore ]; then
	# Each day has 10,000 seeds of its own.
	day=$(($(date +%s) / 86400))
	FIRST_SEED=${FIRST_SEED:-$((day * 10000))}
	echo "new seeds begin at FIRST_SEED=$FIRST_SEED"
fi

# The table's own variables come first, then those of the tier.
eval "$(grep -E '^[a-z]+=' .ci/checks)"
eval "$(lines | sed -n "s/^$tier: /export /p")"
read -ra arguments <<<"${ARGS:-}"
unset ARGS
set -- ${arguments[@]+"${arguments[@]}"} "$@" # The bash of macOS takes an empty array for an unset one.

work=$(mktemp -d) # for the command's temporary files
trap 'rm -rf "$work"' EXIT
echo "running $name (the first time, it may compile for minutes)"
eval "$(lines | grep -Ev '^[a-z]+: ')"
