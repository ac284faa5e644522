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
	for {
		f, err := os.OpenFile(path, flag, 0o600)
		if errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("%w: run this as root", err)
		}
		if err != nil {
			return nil, err
		}
		if filelock.Try(f) == nil {
			// The previous holder may have removed or replaced the file. SameFile is false after an error.
			locked, _ := f.Stat()
			if current, _ := os.Stat(path); os.SameFile(locked, current) {
				return f, nil
			}
		}
		f.Close()
		select {
		case <-ctx.Done():
			return nil, errors.New("another kuberelay hosts add, clusters, users or renew command is running: try again")
		case <-time.After(20 * time.Millisecond):
		}
	}
}
