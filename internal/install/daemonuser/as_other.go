//go:build !linux

package daemonuser

// Do calls f as the current user. Switching users temporarily is supported only on Linux.
func (u *User) Do(f func() error) error { return f() }
