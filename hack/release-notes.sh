#!/usr/bin/env bash
# Prints a release's section of CHANGELOG.md, which begins with its upgrade steps, with links
# that lead to the pages of that tag: hack/release-notes.sh v1.2.3. A candidate such as
# v1.2.3-rc1 gets the section Unreleased.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ $# != 1 ] || [[ $1 != v[0-9]* ]]; then
	echo "usage: hack/release-notes.sh v1.2.3" >&2
	exit 2
fi

tag=$1 section=$1
[[ $tag != *-* ]] || section=Unreleased
notes=$(awk -v section="$section" '/^## / { found = $2 == section; next } found' CHANGELOG.md | sed '/./,$!d')
if [ -z "$notes" ]; then
	echo "error: CHANGELOG.md has nothing under \"## $section\": write the notes of $tag there" >&2
	exit 1
fi
if [[ $notes != $'### Upgrade steps\n'* ]]; then
	echo "error: \"## $section\" in CHANGELOG.md does not begin with \"### Upgrade steps\": write them there, or \"None.\"" >&2
	exit 1
fi
page=https://github.com/${GITHUB_REPOSITORY:-kuberelay/kuberelay}/blob/$tag
sed -E -e 's|\]\(#|](CHANGELOG.md#|g' -e "s|\]\(([^):]+)\)|]($page/\1)|g" <<END
$notes

See how to [upgrade](docs/upgrading.md), [install](docs/install.md), and [verify these files](docs/install.md#verify-a-release).
END
