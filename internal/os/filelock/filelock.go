// Package filelock locks files against other processes.
package filelock

import (
	"context"
	"errors"
	"os"
	"time"
)

// ErrLocked means that another process has the lock.
var ErrLocked = errors.New("locked by another process")

// Wait calls open at each interval, until it can lock the file. Closing the file releases the lock. The
// error is that of open, or [ErrLocked] if ctx ends first.
func Wait(ctx context.Context, interval time.Duration, open func() (*os.File, error)) (*os.File, error) {
	for {
		f, err := open()
		if err != nil {
			return nil, err
		}
		if Try(f) == nil {
			// The previous holder may have removed or replaced the file. SameFile is false after an error.
			locked, _ := f.Stat()
			if current, _ := os.Stat(f.Name()); os.SameFile(locked, current) {
				return f, nil
			}
		}
		f.Close()
		select {
		case <-ctx.Done():
			return nil, ErrLocked
		case <-time.After(interval):
		}
	}
}
