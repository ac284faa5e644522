package lab

import (
	"errors"
)

// The lab's own clients (kwok and the methods that create objects) must work
// whatever a test does to a server. They connect to the gateway, a TCP
// forwarder to the first healthy server. It drops its connections to a server
// before a test disrupts that one.

func (l *Lab) gatewayBackend() (string, error) {
	for _, s := range l.Servers {
		if s.usable.Load() && s.pid() != 0 {
			return s.Address(), nil
		}
	}
	return "", errors.New("no API server to connect to")
}

// leave drops the gateway's connections to s, and the idle ones of the lab's client, which
// would otherwise send its next request before it notices.
func (l *Lab) leave(s *Server) {
	s.usable.Store(false)
	l.gateway.cut(s.Address())
	l.client.CloseIdleConnections()
}
