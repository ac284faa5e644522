//go:build !linux

package port

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
)

// The ports that reserve returns are below the ephemeral ports, which the kernel assigns to any socket.
const (
	firstPort = 20000
	portCount = 12000
)

var (
	// offset keeps the test processes of several packages apart.
	offset = rand.Int64N(portCount)
	// tried counts the ports that this process has tried, so that it does not return one twice.
	tried atomic.Int64
)

// reserve only finds a port that is free now: here, a listener could not share it.
func reserve(testing.TB) (string, error) {
	var err error
	for range 100 {
		port := firstPort + (offset+tried.Add(1))%portCount
		var l net.Listener
		l, err = net.Listen("tcp", "127.0.0.1:"+strconv.FormatInt(port, 10))
		if err == nil {
			return l.Addr().String(), l.Close()
		}
	}
	return "", err
}
