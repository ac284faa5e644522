#!/usr/bin/env bash
# Runs make test on Linux with the files, the GOOS and the directories of macOS; see hack/macos.
# Arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

[ "$(go env GOOS)" = linux ] || missing "this suite needs Linux: on macOS, run make test"

# A Unix socket's path has at most 103 bytes on macOS, and 107 on Linux. So the temporary directories
# are 4 bytes longer than those of macOS: 16 for /private/tmp, and 53 for TMPDIR, which is behind a symlink.
dir=$(mktemp -d /tmp/macos-XXXXX)
trap 'rm -rf "$dir"' EXIT
chmod 1777 "$dir"
(umask 022 && mkdir -p "$dir/overlay" "$dir/private/var/folders/xx/xxxxxxxxxxxxxxxxxx/T")
ln -s private/var "$dir/var"

go -C hack test ./macos
go -C hack run ./macos "$PWD" "$dir/overlay"

export KUBERELAY_MACOS_TMP=$dir TMPDIR=$dir/var/folders/xx/xxxxxxxxxxxxxxxxxx/T/
# In GOFLAGS, the overlay also applies to the programs that tests build.
GOFLAGS="$(go env GOFLAGS) -overlay=$dir/overlay/overlay.json" hack/test.sh "$@" .
