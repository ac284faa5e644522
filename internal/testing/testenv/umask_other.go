//go:build !unix

package testenv

// resetUmask does nothing: this system has no umask.
func resetUmask() {}
