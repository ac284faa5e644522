//go:build !linux

package portforward

import "net"

// resetKeepsData is false: unsent cannot tell when the client has all data, and Windows
// discards even received data at a reset.
const resetKeepsData = false

func unsent(*net.TCPConn) int { return 0 }
