#!/usr/bin/env bash
# Builds kuberelay as it is released: hack/build.sh FILE (from the root of the
# source tree, or absolute). The same source, VERSION and version of Go make the
# same file, wherever it is built. GOOS and GOARCH choose another platform.
#
# With the profile, every dependency is compiled again. KUBERELAY_PGO=off leaves it out. Its name is not
# default.pgo, because go build, go vet and go test would then use it too.
set -euo pipefail
cd "$(dirname "$0")/.."
if [ $# != 1 ] || [[ $1 = -* ]]; then
	echo "usage: hack/build.sh FILE" >&2
	exit 2
fi

VERSION=${VERSION:-$(hack/version.sh)}
REVISION=${REVISION:-$(git rev-parse --verify HEAD 2>/dev/null || echo unknown)}
module=github.com/kuberelay/kuberelay
CGO_ENABLED=0 go build -trimpath -buildvcs=false -pgo="${KUBERELAY_PGO:-cmd/kuberelay/release.pgo}" \
	-ldflags "-s -w -X $module/cli/internal/command.release=$VERSION -X $module/admin.vcsRevision=$REVISION" -o "$1" ./cmd/kuberelay
