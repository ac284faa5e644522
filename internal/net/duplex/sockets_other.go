//go:build !linux

package duplex

import "net"

func betweenSockets(_, _ net.Conn) mover { return nil }
