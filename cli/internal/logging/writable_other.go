//go:build !unix

package logging

import "time"

// writable is always true: this system cannot tell.
func writable(uintptr, time.Time) bool { return true }
