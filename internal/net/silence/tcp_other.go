//go:build !linux

package silence

import (
	"net"
	"time"
)

// setUserTimeout does nothing: without TCP_USER_TIMEOUT, only keep-alive probes
// detect an unresponsive peer.
func setUserTimeout(*net.TCPConn, time.Duration) {}
