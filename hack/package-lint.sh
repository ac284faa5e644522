#!/usr/bin/env bash
# Checks the packages: lintian on the .deb, rpm on the .rpm, the version, links between
# the documents, mandoc on the manual pages, and the completion in each shell.
# Missing tools are installed if apt-get can be run as root.
set -euo pipefail
cd "$(dirname "$0")/.."
source hack/tools.sh

failed=0
fail() {
	echo "WRONG: $*"
	failed=1
}
# need PROGRAM PACKAGE begins the check with that program.
need() {
	have "$1" "$2" || missing "the packages cannot be checked with $1, which is not installed (apt-get install $2)"
	echo "== $1"
}

need lintian lintian
lintian --allow-root --fail-on error,warning --tag-display-limit 0 dist/*.deb || fail "lintian"

need rpm rpm
for rpm in dist/*.rpm; do
	rpm --query --package --list --nosignature "$rpm" >dist/stage/rpm.list || fail "$rpm"
done

need dpkg dpkg
read -r release _ < <(grep -m1 '^v' hack/releases.txt)
# Of the newest package, since earlier builds and tests leave theirs in dist.
version=$(dpkg-deb --field "$(ls -t dist/*.deb | sed -n 1p)" Version)
if dpkg --compare-versions "$version" gt "${release#v}-1"; then
	echo "$version sorts after the last release, ${release#v}-1"
else
	fail "$version does not sort after the last release, ${release#v}-1"
fi

# Links to the package's own files; what is on the web has a scheme.
unpacked=$(mktemp -d)
trap 'rm -rf "$unpacked"' EXIT
for deb in dist/*.deb; do
	dpkg-deb --extract "$deb" "$unpacked"
done
links=$(cd "$unpacked/usr/share/doc/kuberelay" && grep -roE --include='*.md' '\]\([^)# ]+' . | sed 's/\](//' | grep -Ev ':(https?|mailto):')
while IFS=: read -r document link; do
	[ -e "$unpacked/usr/share/doc/kuberelay/$(dirname "$document")/$link" ] || fail "$document links to $link, which is not in the package"
done <<<"$links"

need mandoc mandoc
for page in dist/stage/man/*.1.gz; do
	gzip -dc "$page" >"${page%.gz}"
done
mandoc -T lint -W warning dist/stage/man/*.1 || fail "the manual pages"
rm dist/stage/man/*.1

# completes SHELL COMMAND...: whether the shell's answer to "kuberelay stat" has
# the command status.
completes() {
	local shell=$1 answer
	shift
	if ! answer=$(PATH=$PWD/dist/stage:$PATH "$@" 2>&1) || ! grep -q '^status' <<<"$answer"; then
		fail "completion of $shell: $answer"
	fi
}
# It takes the place of what prints the matches.
# shellcheck disable=SC2016
zsh='source dist/stage/completion/_kuberelay; _describe() { print -l -- $completions; }; words=(kuberelay stat) CURRENT=2; _kuberelay'
# shellcheck disable=SC2016
bash='source dist/stage/completion/kuberelay.bash; _init_completion() { words=(kuberelay stat) cword=1 cur=stat prev=kuberelay; }; __start_kuberelay; printf "%s\n" "${COMPREPLY[@]}"'
need bash bash
completes bash bash -c "$bash"
need zsh zsh
completes zsh zsh -fc "autoload -U compinit; compinit -D -u; $zsh"
need fish fish
completes fish fish --no-config --command 'source dist/stage/completion/kuberelay.fish; complete --do-complete "kuberelay stat"'

for script in deploy/package/deb/* deploy/package/rpm/* deploy/keepalived/check-kuberelay; do
	sh -n "$script" || fail "$script"
done
if [ "$failed" = 0 ]; then
	echo "the packages are right"
fi
exit "$failed"
