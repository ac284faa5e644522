package launch

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
)

// Ports are chosen below those that the kernel gives to outgoing connections. Otherwise a connection
// could take the port before the program listens on it. The lab has the ports from 15000 on.
const (
	firstPort = 11000
	endPort   = 15000
)

var (
	portOffset = rand.IntN(endPort - firstPort) // keeps processes apart
	portsTried atomic.Int32
)

// FreeAddress returns a host:port on which a program can listen: the preferred one, or one with
// another port if that port is 0 or in use. Each call chooses a different port.
func FreeAddress(preferred string) (string, error) {
	host, port, err := net.SplitHostPort(preferred)
	if err != nil {
		return "", err
	}
	for range 100 {
		if port == "0" {
			port = strconv.Itoa(firstPort + (portOffset+int(portsTried.Add(1)))%(endPort-firstPort))
		}
		var l net.Listener
		if l, err = net.Listen("tcp", net.JoinHostPort(host, port)); err == nil {
			return l.Addr().String(), l.Close()
		}
		port = "0"
	}
	return "", err
}
