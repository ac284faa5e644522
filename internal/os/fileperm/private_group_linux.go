package fileperm

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// accountsDirectory has the files passwd(5) and group(5). Tests replace it.
var accountsDirectory = "/etc"

// hasPrivateGroup reports whether a file's group permissions are known to apply to its owner alone: the group is
// the owner's primary one, has the owner's name, and has no other member. Only local accounts qualify, because a
// directory service need not list its users. Root's group does not, because containers often run with it.
func hasPrivateGroup(path string, info fs.FileInfo) bool {
	uid, _ := ownerOf(info)
	gid, _ := groupOf(info)
	// With an ACL, the group's bits are the mask for all its entries, see acl(5).
	if _, err := unix.Getxattr(path, "system.posix_acl_access", nil); gid == 0 || !errors.Is(err, unix.ENODATA) {
		return false
	}
	users := entriesWithGID("passwd", 3, gid)
	groups := entriesWithGID("group", 2, gid)
	if len(users) != 1 || len(groups) != 1 {
		return false
	}
	name := users[0][0]
	id := users[0][2]
	group := groups[0][0]
	members := groups[0][3]
	return id == strconv.Itoa(uid) && group == name && (members == "" || members == name)
}

// entriesWithGID returns the fields, at least four, of each line that has gid in the given column.
func entriesWithGID(file string, column, gid int) (entries [][]string) {
	text, _ := bounded.ReadFile(filepath.Join(accountsDirectory, file)) // without entries, no group is private
	for line := range strings.SplitSeq(string(text), "\n") {
		if fields := strings.Split(line, ":"); len(fields) >= 4 && fields[column] == strconv.Itoa(gid) {
			entries = append(entries, fields)
		}
	}
	return entries
}
