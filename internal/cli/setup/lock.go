package setup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/os/filelock"
)

// lockClusters waits until no other command changes the hosts, clusters or users of the installation in a
// directory. It locks the CA key or, on a host without it, a temporary file. It does not lock the directory,
// because every user who can read that could then block these commands.
func lockClusters(ctx context.Context, dir string) (unlock func(), err error) {
	key, err := openLocked(ctx, filepath.Join(dir, authority.KeyFile), os.O_RDONLY)
	if err == nil {
		return func() { key.Close() }, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	switch f, err := openLocked(ctx, filepath.Join(dir, ".lock"), os.O_RDONLY|os.O_CREATE); {
	case errors.Is(err, fs.ErrNotExist):
		return func() {}, nil // the caller reports that the configuration is missing
	case err != nil:
		return nil, err
	default:
		return func() {
			_ = os.Remove(f.Name()) // a file that stays is reused
			f.Close()
		}, nil
	}
}

// openLocked opens a file once its lock is free. Closing the file releases the lock.
func openLocked(ctx context.Context, path string, flag int) (*os.File, error) {
	f, err := filelock.Wait(ctx, 20*time.Millisecond, func() (*os.File, error) { return os.OpenFile(path, flag, 0o600) })
	switch {
	case errors.Is(err, fs.ErrPermission):
		err = fmt.Errorf("%w: run this as root", err)
	case errors.Is(err, filelock.ErrLocked):
		err = errors.New("another kuberelay hosts add, clusters, users or renew command is running: try again")
	}
	return f, err
}
