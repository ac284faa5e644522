//go:build !linux

package hangup

import "net"

// Poller watches no connection on this system.
type Poller struct{}

// Watch returns nil.
func (*Poller) Watch(net.Conn, func()) (forget func()) { return nil }

// Happened returns false.
func Happened(net.Conn) bool { return false }

// Close does nothing.
func (*Poller) Close() {}
