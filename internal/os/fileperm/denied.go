package fileperm

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/kuberelay/kuberelay/internal/os/accounts"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// The functions in this file check files that the daemon's configuration names. Their errors advise how to
// give the current user access. An unreadable file is not unsafe, so it is not reported as an [Error].

// ReadableSecret is [Secret], and also requires that this user can open the file.
func ReadableSecret(path string) error { return Denied(path, readable(path, Secret)) }

// ReadablePublic is [Public], and also requires that this user can open the file.
func ReadablePublic(path string) error { return DeniedPublic(path, readable(path, Public)) }

func readable(path string, rule func(string) error) error {
	if err := rule(path); err != nil { // first, because opening a named pipe blocks
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}

// Denied adds a remedy to a permission error for a file that the current user should own. It returns any
// other error unchanged.
func Denied(path string, err error) error {
	return denied(path, err, func(owner int) string {
		if owner == os.Geteuid() {
			return "chmod 600"
		}
		return "chown " + Self()
	})
}

// DeniedPublic is [Denied] for a file that everybody may read.
func DeniedPublic(path string, err error) error {
	return denied(path, err, func(int) string { return "chmod a+r" })
}

func denied(path string, err error, command func(owner int) string) error {
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}
	for at := path; ; at = filepath.Dir(at) {
		info, statErr := os.Stat(at)
		switch {
		case statErr == nil && checkOwner(at, info) != nil: // this user may not be the daemon's
			return fmt.Errorf("%w: %s", err, checkOwnerOnPath(path, at, info).Error())
		case statErr == nil && at == path:
			owner, _ := ownerOf(info)
			return fmt.Errorf("%w: if kuberelay runs as the user %s, run %s %s",
				err, Self(), command(owner), message.ShellWord(path))
		case statErr == nil:
			return fmt.Errorf("%w: the user %s may not enter %s: move the file out of that directory, or run chmod a+x %s",
				err, Self(), at, message.ShellWord(at))
		case !errors.Is(statErr, fs.ErrPermission) || at == filepath.Dir(at):
			return err
		}
	}
}

// Self returns the user of this process, as an argument for chown.
func Self() string { return userName(os.Geteuid()) }

// userName returns a user's name, or the ID if there is no such account.
func userName(uid int) string {
	ctx, cancel := context.WithTimeout(context.Background(), accounts.Wait)
	defer cancel()
	if u, err := accounts.UserWithID(ctx, strconv.Itoa(uid)); err == nil {
		return message.ShellWord(u.Username)
	}
	return strconv.Itoa(uid)
}

// SameOwner reports whether two files have the same owner and group.
func SameOwner(a, b fs.FileInfo) bool {
	ownerA, _ := ownerOf(a)
	ownerB, _ := ownerOf(b)
	groupA, _ := groupOf(a)
	groupB, _ := groupOf(b)
	return ownerA == ownerB && groupA == groupB
}

// Owner returns the user and group IDs of the file at path; ok is false if they cannot be found out.
func Owner(path string) (uid, gid int, ok bool) {
	info, err := os.Stat(path)
	if err != nil {
		return 0, 0, false
	}
	gid, _ = groupOf(info)
	uid, ok = ownerOf(info)
	return uid, gid, ok
}
