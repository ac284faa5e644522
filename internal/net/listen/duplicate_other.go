//go:build !unix

package listen

import (
	"net"
	"os"
)

// fileListener returns a listener on f's socket.
func fileListener(f *os.File) (net.Listener, error) { return net.FileListener(f) }
