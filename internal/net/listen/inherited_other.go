//go:build !unix

package listen

import "os"

// checkInherited does nothing: this system has no inherited sockets.
func checkInherited(*os.File) error { return nil }
