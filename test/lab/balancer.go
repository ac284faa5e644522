package lab

import "fmt"

// OpenBalancer starts a TCP load balancer at host:port, which calls choose for each new
// connection. It resets a connection that the server refuses, or does not accept within 5 s.
// Like HAProxy by default, it keeps the open connections to an unresponsive server.
func OpenBalancer(address string, choose func() *Server) (closeBalancer func(), err error) {
	f := newForwarder(address, func() (string, error) { return choose().Address(), nil })
	if err := f.up(); err != nil {
		return nil, fmt.Errorf("open a load balancer: %w", err)
	}
	return f.close, nil
}
