//go:build unix

package sdnotify

import (
	"errors"

	"golang.org/x/sys/unix"
)

// refused reports whether the socket exists but nothing listens on it.
func refused(err error) bool { return errors.Is(err, unix.ECONNREFUSED) }
