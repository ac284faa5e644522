#!/usr/bin/env bash
# Vets the Windows build, and runs it under Wine; see test/windows. Arguments go to go test.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

if ! have wine wine wine64 || ! have x86_64-w64-mingw32-ld binutils-mingw-w64-x86-64; then
	missing "the Windows build cannot be run without Wine (Debian: apt-get install wine wine64 binutils-mingw-w64-x86-64)"
fi
dir=$(mktemp -d)
export WINEPREFIX=$dir/prefix WINEDEBUG=-all KUBERELAY_WINDOWS_BINARY=$dir/kuberelay.exe
trap 'if wineserver --kill; then wineserver --wait; fi; rm -rf "$dir"' EXIT

echo "building and vetting for Windows (the first time, every dependency is compiled again)"
GOOS=windows GOARCH=amd64 go build -ldflags=-w -o "$KUBERELAY_WINDOWS_BINARY" ./cmd/kuberelay
# go vet reads tests too, and many of those are for Unix. The overlay hides them.
find "$PWD" -name '*_test.go' -printf '"%p": "",' | sed 's/^/{"Replace": {/; s/,$/}}/' >"$dir/overlay.json"
GOOS=windows GOARCH=amd64 go list -deps -f '{{if and .Module .Module.Main}}{{.ImportPath}}{{end}}' ./cmd/kuberelay |
	GOOS=windows GOARCH=amd64 xargs go vet -overlay="$dir/overlay.json"

WINEDLLOVERRIDES='mscoree,mshtml=' wineboot --init >"$dir/wineboot.log" 2>&1 || { cat "$dir/wineboot.log" >&2; exit 1; }
# Go's runtime takes random numbers from a library that Windows 10 has, and Wine 8.0 lacks. This
# one forwards its only function to an older one that does the same.
library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
if [ ! -e "$library" ]; then
	printf 'EXPORTS\nProcessPrng = advapi32.SystemFunction036\n' >"$dir/library.def"
	x86_64-w64-mingw32-as -o "$dir/empty.o" </dev/null
	x86_64-w64-mingw32-ld --shared --entry=0 -o "$library" "$dir/empty.o" "$dir/library.def"
fi
GOOS=windows GOARCH=amd64 go test -exec=wine -count=1 -run=Backslash ./proxy/static
go test -tags=wine -count=1 -v "$@" ./test/windows
