#!/usr/bin/env bash
# Checks the code, or formats it: hack/lint.sh [fmt]
set -euo pipefail
cd "$(dirname "$0")/.."

linter=bin/golangci-lint
echo "building golangci-lint (3 to 5 minutes on two cores the first time, then cached)"
go -C hack build -ldflags=-w -o "$PWD/$linter" github.com/golangci/golangci-lint/v2/cmd/golangci-lint

if [ "${1:-}" = fmt ]; then
	"$linter" fmt ./...
	exit
fi
failed=0
echo "== the tools' own tests, and that the code of .proto files is up to date"
go -C hack test ./... || failed=1
echo "== locks: what is called while a mutex is held"
go -C hack run ./locks "$PWD" || failed=1
echo "== the tests compile without the tag slow"
# shellcheck disable=SC2046 # one word for each folder
go list -export -test $(grep -rl --include='*_test.go' '^//go:build slow' . | sed 's|/[^/]*$||' | sort -u) >/dev/null || failed=1
for module in . test/lab test/e2e test/reference test/oldclient hack hack/package; do
	echo "== golangci-lint: module $module"
	(cd "$module" && "$OLDPWD/$linter" run --build-tags=matrix,mutants,page,slow ./...) || failed=1
done
for script in hack/*.sh .ci/*.sh .ci/run .ci/nightly; do
	bash -n "$script" || failed=1
done
exit "$failed"
