#!/usr/bin/env bash
# Makes all files of a release in dist/release: hack/release.sh
# The version is the tag of the commit that is checked out; nothing else may be in
# the tree. TRIAL=1 makes them of any tree. PLATFORMS, for example "linux/arm64
# darwin/arm64", chooses some of the platforms.
set -euo pipefail
cd "$(dirname "$0")/.."

PLATFORMS=${PLATFORMS:-linux/amd64 linux/arm64 darwin/arm64 darwin/amd64 windows/amd64}
if [ -n "${TRIAL:-}" ]; then
	VERSION=$(hack/version.sh)
	echo "a trial run, NOT a release: $VERSION"
else
	refuse() {
		echo "$*" >&2
		echo "To try it all the same: make release TRIAL=1" >&2
		exit 1
	}
	changes=$(git status --porcelain)
	[ -z "$changes" ] || refuse "no release is made: these files differ from the commit, so that nobody could build the same; commit or remove them:
$changes"
	VERSION=$(git describe --exact-match --tags --match 'v[0-9]*' 2>/dev/null) ||
		refuse "no release is made: the commit has no tag such as v1.2.3, which would be the version; create it (git tag -a v1.2.3) or check it out"
fi
SOURCE_DATE_EPOCH=$(git log -1 --format=%ct)
export VERSION SOURCE_DATE_EPOCH

release=dist/release
rm -rf dist
mkdir -p "$release"
echo "building the tools (the first time, that takes a minute or two)"
# The SBOM has the hash of the tool that made it, so that is reproducible, too.
CGO_ENABLED=0 go build -C hack/package -trimpath -buildvcs=false -o "$PWD/bin/" github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod ./archive

for platform in $PLATFORMS; do
	os=${platform%/*} arch=${platform#*/}
	name=kuberelay_${VERSION#v}_${os}_$arch
	program=kuberelay format=tar.gz
	if [ "$os" = linux ]; then
		ARCH=$arch hack/package.sh "$VERSION"
		for package in dist/*.deb dist/*.rpm; do
			mv "$package" "$release/$name.${package##*.}"
		done
	else
		echo "building kuberelay $VERSION for $platform"
		mkdir -p dist/stage
		GOOS=$os GOARCH=$arch hack/build.sh dist/stage/kuberelay
		(cd hack/package && go run ./notices ../.. "$os") >dist/stage/THIRD-PARTY-NOTICES
	fi
	if [ "$os" = windows ]; then
		program=kuberelay.exe format=zip
	fi
	mkdir "dist/$name"
	cp LICENSE README.md dist/stage/THIRD-PARTY-NOTICES "dist/$name"
	install -m 0755 dist/stage/kuberelay "dist/$name/$program"
	bin/archive "$format" "dist/$name" >"$release/$name.$format"
	# Without what would be different each time: a serial number and the time.
	bin/cyclonedx-gomod bin -json -std -noserial -notimestamp -version "$VERSION" -output "$release/$name.cdx.json" "dist/$name/$program"
done
(cd "$release" && sha256sum -- * >SHA256SUMS)
echo "the files of $VERSION are in $release:"
cat "$release/SHA256SUMS"
