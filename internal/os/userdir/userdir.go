// Package userdir finds the directories in a user's home that kuberelay writes to.
package userdir

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Cache returns kuberelay's subdirectory of the user's cache directory. It need not exist.
//
// sudo can keep the caller's $HOME. Root then uses its own home, because its private files and directories
// would lock the caller out of their cache.
func Cache() (string, error) { return cacheDirectory(os.Geteuid()) }

func cacheDirectory(uid int) (string, error) {
	base, err := os.UserCacheDir()
	if err != nil {
		return "", fmt.Errorf("%w: set one of them", err)
	}
	return ownDirectory(uid, filepath.Join(base, "kuberelay"), filepath.Join(".cache", "kuberelay"))
}

// ServiceCache is [Cache] for a process that may lack $HOME, as a system service of root does. It returns "" if the
// user has no home.
func ServiceCache() string {
	if dir, err := Cache(); err == nil {
		return dir
	}
	account, err := user.LookupId(strconv.Itoa(os.Geteuid()))
	if err != nil || !filepath.IsAbs(account.HomeDir) {
		return ""
	}
	return filepath.Join(account.HomeDir, ".cache", "kuberelay")
}

// Kube returns ~/.kube, which need not exist. Under sudo, it is root's own: see [Cache].
func Kube() (string, error) {
	home, err := os.UserHomeDir()
	if err != nil {
		return "", err
	}
	return ownDirectory(os.Geteuid(), filepath.Join(home, ".kube"), ".kube")
}

// ownDirectory returns dir. If root has got that directory from the caller of sudo, it returns inHome below root's home.
func ownDirectory(uid int, dir, inHome string) (string, error) {
	if uid != 0 || !belongsToSudoCaller(dir) {
		return dir, nil
	}
	root, err := user.LookupId("0")
	if err != nil {
		return "", fmt.Errorf("%s is not root's, whose home is unknown (%w): run the command without sudo", dir, err)
	}
	return filepath.Join(root.HomeDir, inHome), nil
}

// belongsToSudoCaller reports whether an ordinary user who ran sudo owns a directory or, if that is missing,
// the one that it would be created in.
func belongsToSudoCaller(dir string) bool {
	if owner, _, known := fileperm.Owner(dir); known {
		return owner != 0 && strconv.Itoa(owner) == os.Getenv("SUDO_UID")
	}
	parent := filepath.Dir(dir)
	return parent != dir && belongsToSudoCaller(parent)
}
