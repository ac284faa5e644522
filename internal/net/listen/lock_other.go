//go:build !unix

package listen

import "context"

// lockDir does nothing: directories cannot be locked on this system.
func lockDir(context.Context, string) (unlock func(), err error) { return func() {}, nil }
