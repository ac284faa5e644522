package configdir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/os/filelock"
)

// ErrBusy means that the lock has not become free in time.
var ErrBusy = errors.New("another kuberelay init, hosts, clusters, users or renew command is running: try again")

// Lock waits until no other command changes the hosts, clusters or users of a configuration file.
// It locks a temporary file, because a command may create or replace any other. It also locks the
// CA key, which is the only lock in a read-only directory. It does not lock the
// directory, because every user who can read that could then block these commands.
func Lock(ctx context.Context, configPath string) (unlock func(), err error) {
	var temporary *os.File
	target, _ := filepath.EvalSymlinks(configPath)
	for _, path := range []string{cmp.Or(target, configPath), configPath} { // a symlink's target may be read-only
		if temporary, err = openLocked(ctx, filepath.Join(filepath.Dir(path), ".lock"), os.O_RDONLY|os.O_CREATE); err == nil {
			break
		}
		if errors.Is(err, ErrBusy) {
			return nil, err
		}
	}
	key, keyErr := openLocked(ctx, filepath.Join(filepath.Dir(configPath), authority.KeyFile), os.O_RDONLY)
	if runtime.GOOS == "windows" {
		key.Close() // there, the lock would keep this command from reading the key
		keyErr = cmp.Or(err, keyErr)
	}
	if !errors.Is(keyErr, fs.ErrNotExist) {
		err = keyErr
	}
	unlock = func() {
		key.Close() // harmless if nil or closed
		if temporary != nil {
			_ = os.Remove(temporary.Name()) // a file that stays is reused
			temporary.Close()
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // the caller reports a missing configuration
		unlock()
		return nil, err
	}
	return unlock, nil
}

// openLocked opens a file once its lock is free. Closing the file releases the lock.
func openLocked(ctx context.Context, path string, flag int) (*os.File, error) {
	f, err := filelock.Wait(ctx, 20*time.Millisecond, func() (*os.File, error) { return os.OpenFile(path, flag, 0o600) })
	switch {
	case errors.Is(err, fs.ErrPermission):
		err = fmt.Errorf("%w: run this as root", err)
	case errors.Is(err, filelock.ErrLocked):
		err = ErrBusy
	}
	return f, err
}
