//go:build !linux

package port

import (
	"net"
	"testing"
)

// reserve only finds a port that is free now: here, a listener could not share it.
func reserve(testing.TB) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}
