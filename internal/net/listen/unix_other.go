//go:build !linux

package listen

import (
	"io/fs"
	"syscall"
)

// socketMode does nothing: on this system, the mode can only be set after bind.
// Until then other users may connect, unless the socket is in a directory that
// they cannot access.
func socketMode(fs.FileMode) func(network, address string, c syscall.RawConn) error { return nil }
