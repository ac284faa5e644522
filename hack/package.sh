#!/usr/bin/env bash
# Makes dist/kuberelay_VERSION_ARCH.deb and its .rpm: hack/package.sh VERSION
# VERSION is a release (v1.2.3) or what hack/version.sh prints. Set ARCH
# (amd64, arm64) for another architecture than this one's.
set -euo pipefail
cd "$(dirname "$0")/.."

release=${1:-}
if [[ $release != v[0-9]* ]]; then
	echo "error: \"$release\" is no version: give one such as v1.2.3, or what hack/version.sh prints" >&2
	exit 2
fi
# A candidate sorts before its release. The other two patterns are for what git describe prints.
PACKAGE_VERSION=$(sed -E 's/^v//; s/-rc/~rc/; s/-([0-9]+)-g/+\1.g/; s/-dirty$/+dirty/' <<<"$release")
ARCH=${ARCH:-$(go env GOARCH)}
MAINTAINER=${MAINTAINER:-kuberelay maintainers <maintainers@kuberelay.invalid>}
# Of the last commit, so that two builds of it are the same.
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
export PACKAGE_VERSION ARCH MAINTAINER SOURCE_DATE_EPOCH

stage=dist/stage
rm -rf "$stage"
mkdir -p "$stage/man" "$stage/completion"
echo "building kuberelay $release for linux/$ARCH"
VERSION=$release GOOS=linux GOARCH=$ARCH hack/build.sh "$stage/kuberelay"
# Completion comes from a program that runs here.
program=$stage/kuberelay
if [ "$ARCH" != "$(go env GOHOSTARCH)" ]; then
	program=$stage/kuberelay-here
	hack/build.sh "$program"
fi
go run ./internal/tools/manpages "$PACKAGE_VERSION" "$(date -u -d "@$SOURCE_DATE_EPOCH" +%F)" "$stage/man"
(cd hack/package && go run ./notices ../..) >"$stage/THIRD-PARTY-NOTICES"
"$program" completion bash >"$stage/completion/kuberelay.bash"
"$program" completion fish >"$stage/completion/kuberelay.fish"
"$program" completion zsh >"$stage/completion/_kuberelay"
gzip -9nc CHANGELOG.md >"$stage/changelog.gz"
gzip -9nc >"$stage/changelog.Debian.gz" <<END
kuberelay ($PACKAGE_VERSION-1) stable; urgency=medium

  * See changelog.gz.

 -- $MAINTAINER  $(date -u -R -d "@$SOURCE_DATE_EPOCH")
END
gzip -9n "$stage"/man/*.1

echo "building nfpm (a first build takes a minute or two)"
go build -C hack/package -ldflags=-w -o "$PWD/bin/nfpm" github.com/goreleaser/nfpm/v2/cmd/nfpm
for format in deb rpm; do
	bin/nfpm package --config deploy/nfpm.yaml --packager "$format" --target dist/
done
