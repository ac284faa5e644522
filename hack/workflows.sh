#!/usr/bin/env bash
# Checks GitHub's workflows with actionlint, which is installed below bin if it is missing.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

tools=$PWD/bin/actionlint
PATH=$PATH:$tools/bin
if ! command -v actionlint >/dev/null; then
	command -v micromamba >/dev/null || missing "the workflows cannot be checked: install actionlint, or micromamba, which fetches it"
	echo "installing actionlint into bin/actionlint with micromamba"
	micromamba create --yes --quiet --prefix "$tools" --override-channels --channel=conda-forge actionlint=1.7.12
fi
actionlint .github/workflows/*.yml
echo "the workflows are right"
