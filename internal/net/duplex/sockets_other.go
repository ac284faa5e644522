//go:build !linux

package duplex

import "net"

func betweenSockets(_, _ net.Conn, _ func()) mover { return nil }

// Unsent returns 0: only Linux tells how many bytes the peer's machine has not acknowledged.
func Unsent(net.Conn) int { return 0 }
