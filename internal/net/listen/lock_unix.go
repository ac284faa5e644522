//go:build unix

package listen

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filelock"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// lockDir takes the lock that serialises this user's processes while they look
// for stale sockets in dir: between bind and listen, a new socket looks stale,
// too.
//
// The lock is on a file that only this user can open, and that exists only
// while the lock is held. A lock on the directory itself could be taken, and
// kept, by any user who can read it. If the file cannot be created, nothing is
// locked: a problem with the directory shows when the socket is created.
func lockDir(ctx context.Context, dir string) (unlock func(), err error) {
	path := filepath.Join(dir, fmt.Sprintf(".kuberelay-%d.lock", os.Geteuid()))
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	switch f, err := filelock.Wait(ctx, 5*time.Millisecond, func() (*os.File, error) { return openLock(path) }); {
	case err == nil:
		return func() {
			_ = os.Remove(path) // while the lock is held, so that no process waits for a deleted file
			f.Close()
		}, nil
	case errors.Is(err, filelock.ErrLocked):
		return nil, fmt.Errorf("another process of this user holds the lock on %s (see fuser %s)", path, path)
	}
	return func() {}, nil
}

// openLock opens the lock file. It refuses a file that other users may have open.
func openLock(path string) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !isPrivateFile(info) {
		err = fs.ErrPermission
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// isPrivateFile reports whether info describes a regular file that this user owns and no other user can access.
func isPrivateFile(info fs.FileInfo) bool {
	return info.Mode().IsRegular() &&
		info.Mode().Perm()&fileperm.Others(info) == 0 &&
		info.Sys().(*syscall.Stat_t).Uid == uint32(os.Geteuid())
}
