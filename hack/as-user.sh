#!/usr/bin/env bash
# Lets root run a command as an ordinary user with the umask 002, which is Ubuntu's:
# hack/as-user.sh make test. UMASK chooses another one.
#
# The user exists only in a mount namespace, and gets a copy of this tree. Go's build cache depends
# on the paths of the sources, so the tree and the modules keep theirs. No file of root's changes.
# What the user compiles is kept for the next run in a directory beside root's cache, with the suffix -as-user.
set -euo pipefail
cd -P "$(dirname "$0")/.."
source hack/tools.sh
if [ "$(id -u)" != 0 ] || [ $# = 0 ]; then
	missing "usage, as root: hack/as-user.sh COMMAND..."
fi
umask 022

if [ "$1" != --in-namespace ]; then
	go mod download # which the user could not add to root's cache
	work=$(mktemp -d /tmp/kuberelay-user-XXXXXX)
	trap 'rm -rf "$work"' EXIT # outside the namespace, where nothing is mounted in it
	kept=$(go env GOCACHE)-as-user
	install -d -m 700 "$kept"
	flock --close "$kept" unshare --mount --propagation=private hack/as-user.sh --in-namespace "$work" "$@"
	exit
fi
work=$2 home=$2/home tree=$PWD name=kuberelay-tester mask=${UMASK:-002}
shift 2
{ read -r goroot && read -r modules && read -r cache && read -r goflags; } < <(go env GOROOT GOMODCACHE GOCACHE GOFLAGS)

uid=2000
while getent passwd $uid >/dev/null || getent group $uid >/dev/null; do uid=$((uid + 1)); done
as_user=(setpriv --reuid="$uid" --regid="$uid" --clear-groups --inh-caps=-all)
{ cat /etc/passwd && echo "$name:x:$uid:$uid::$home:/bin/sh"; } >"$work/passwd"
{ cat /etc/group && echo "$name:x:$uid:"; } >"$work/group"
mount --bind "$work/passwd" /etc/passwd
mount --bind "$work/group" /etc/group

chmod 755 "$work"
mkdir -p "$cache" "$cache-as-user/go-build" "$home/go-build" "$work"/{tree,goroot,modules,cache}
mount --rbind "$goroot" "$work/goroot"
mount --rbind "$modules" "$work/modules"
mount --rbind "$cache" "$work/cache"
mount --bind "$cache-as-user/go-build" "$home/go-build"

# The user's build cache gets a symlink to each entry of root's, or a copy if only root can read it.
find "$home/go-build" -type l -delete # those of the previous run
find "$work/cache" -mindepth 1 -maxdepth 1 -name '??' -exec cp -Rs --remove-destination -t "$home/go-build" {} +
(cd "$work/cache" && find . -path './??/*' -type f ! -perm -o=r -exec cp --parents --remove-destination -t "$home/go-build" {} +)
find "$home" "$work/tree" ! -type l -exec chown "$uid:$uid" {} +
tar -c --exclude=./{.git,bin,dist} --mode=a+rwX . | (umask "$mask" && cd "$work/tree" && "${as_user[@]}" tar -x)

# expose SOURCE PATH mounts a directory at a path. A parent that the user cannot enter, such as
# /root, is covered with an empty one.
expose() {
	local parent='' names part
	IFS=/ read -ra names <<<"${2%/*}"
	for part in "${names[@]:1}"; do
		parent+=/$part
		mkdir -p "$parent"
		"${as_user[@]}" test -x "$parent" || mount -t tmpfs -o mode=755 tmpfs "$parent"
	done
	mkdir -p "$2"
	mount --rbind "$1" "$2"
}
expose "$work/tree" "$tree"
expose "$work/modules" "$modules"
expose "$work/goroot" "$goroot"

cd "$tree"
umask "$mask"
unset TMPDIR GOTMPDIR GOENV GOPATH "${!XDG_@}" "${!SUDO_@}"
export HOME=$home USER=$name LOGNAME=$name PATH=$goroot/bin:$PATH GOCACHE=$home/go-build GOMODCACHE=$modules GOFLAGS=$goflags
exec "${as_user[@]}" "$@"
