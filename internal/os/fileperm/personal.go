package fileperm

import (
	"io/fs"
	"os"
	"path/filepath"
)

// isPersonal reports whether a file of another user is in that user's own directory, like ~/.kube/config.
func isPersonal(path string, info fs.FileInfo, owner int) bool {
	if target, err := filepath.EvalSymlinks(path); err == nil { // chown would follow a symlink
		path = target
	}
	ofDirectory, _, known := Owner(filepath.Dir(path))
	return !info.IsDir() && known && ofDirectory == owner && userName(owner) != ServiceUser
}

// personalError refuses a person's file or directory. It advises no chown, which would lock the person out.
func personalError(path string, owner int) error {
	const advice = "configure a copy of the file, or store a user's credential with kuberelay users add"
	if os.Geteuid() == 0 {
		return refuse(path, "is owned by user ID %d, who could make kuberelay run programs as root: run kuberelay as that user, %s",
			owner, advice)
	}
	return refuse(path, "is owned by user ID %d, neither root nor the user %s: if kuberelay runs as the user %[2]s, %s",
		owner, Self(), advice)
}

// checkOwnerOnPath is checkOwner for a file that cannot be opened, or for a directory on the way to it that cannot
// be entered, such as a home directory.
func checkOwnerOnPath(path, at string, info fs.FileInfo) error {
	err := checkOwner(at, info)
	owner, _ := ownerOf(info)
	if err != nil && at != path && userName(owner) != ServiceUser {
		return personalError(at, owner)
	}
	return err
}
