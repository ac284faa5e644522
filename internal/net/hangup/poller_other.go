//go:build !linux

package hangup

import "net"

// Poller watches no connection on this system.
type Poller struct{}

// Watch is never created on this system.
type Watch struct{}

// Watch returns nil.
func (*Poller) Watch(net.Conn, func()) *Watch { return nil }

// OnInput does nothing.
func (*Watch) OnInput(func()) {}

// Forget does nothing.
func (*Watch) Forget() {}

// Happened returns false.
func Happened(net.Conn) bool { return false }

// Close does nothing.
func (*Poller) Close() {}
