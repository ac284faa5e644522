#!/usr/bin/env bash
# Fails if a function of kuberelay is reachable neither from the program nor from the Go API, which
# test/api uses. A function is dead only if it is so on every system that compiles its file.
set -euo pipefail
cd -P "$(dirname "$0")/.."

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
go -C hack build -ldflags=-w -o "$work/deadcode" golang.org/x/tools/cmd/deadcode

roots=(./cmd/kuberelay ./test/api)
export CGO_ENABLED=0
for os in linux darwin windows; do
	GOOS=$os go list -deps -f '{{range .GoFiles}}{{$.Dir}}/{{println .}}{{end}}' "${roots[@]}" >>"$work/files"
	GOOS=$os "$work/deadcode" "${roots[@]}" >>"$work/findings"
done

awk -F: -v root="$PWD" '
	FILENAME == ARGV[1] { systems[$0]++; next }
	++unreachable[$0] >= systems[root "/" $1] { print; dead++ }
	END {
		print (dead ? "Delete these functions, or move them to the tests that use them." : "there is no dead code")
		exit (dead > 0)
	}' "$work/files" "$work/findings"
