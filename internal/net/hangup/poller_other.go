//go:build !linux

package hangup

import "net"

// Poller watches no connection on this system.
type Poller struct{}

// Watch returns nil.
func (*Poller) Watch(net.Conn, func()) (forget func()) { return nil }

// Close does nothing.
func (*Poller) Close() {}
