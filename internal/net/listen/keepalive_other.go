//go:build !linux

package listen

import (
	"net"
	"time"
)

// setKeepAlive makes accepted connections send keep-alive probes; see [Options.KeepAlive].
func setKeepAlive(config *net.ListenConfig, period time.Duration) {
	config.KeepAlive = period // only a negative value matters here
	config.KeepAliveConfig = net.KeepAliveConfig{Enable: period >= 0, Idle: period, Interval: period}
}
