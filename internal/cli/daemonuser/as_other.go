//go:build !linux

package daemonuser

// Do calls f as the current user: only on Linux does a process act as another user for a while.
func (u *User) Do(f func() error) error { return f() }
