package h1

import (
	"net"
	"time"
)

// If the peer stops responding, keep-alive probes detect it on an idle
// connection (10 s + 3 × 5 s), and TCP_USER_TIMEOUT does so when sent bytes
// stay unacknowledged.
const (
	keepAliveIdle     = 10 * time.Second
	keepAliveInterval = 5 * time.Second
	keepAliveCount    = 3
	userTimeout       = 15 * time.Second
)

// NewDialer returns the default of Options.Dial, for callers that wrap it.
func NewDialer() *net.Dialer {
	return &net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{
			Enable:   true,
			Idle:     keepAliveIdle,
			Interval: keepAliveInterval,
			Count:    keepAliveCount,
		},
		Control: setUserTimeout,
	}
}
