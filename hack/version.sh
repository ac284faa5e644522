#!/usr/bin/env bash
# Prints the version of this tree. That is its tag, if it has one and is unchanged. Otherwise it
# is the last release in hack/releases.txt, the number of commits since, and the commit, as in
# v1.2.3+57.g1a2b3c4d. Package managers sort that after v1.2.3, and before any later release.
set -euo pipefail
cd "$(dirname "$0")/.."

read -r release commit < <(grep -m1 '^v' hack/releases.txt)
if [ ! -e .git ] || ! head=$(git rev-parse --verify --quiet --short=8 HEAD 2>/dev/null); then
	echo "$release+source"
	exit
fi
dirty=
git diff --quiet HEAD || dirty=.dirty
if [ -z "$dirty" ] && git describe --exact-match --tags --match 'v[0-9]*' 2>/dev/null; then
	exit
fi
# A shallow clone does not have the release's commit.
count=$(git rev-list --count "$commit..HEAD" 2>/dev/null) || count=0
echo "$release+$count.g$head$dirty"
