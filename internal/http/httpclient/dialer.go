package httpclient

import "net"

// NewDialer returns the default of Options.Dial, for callers that wrap it. It has Go's default keep-alive and
// no other limit, like the dialer of kubectl proxy's upgrades, because its connections may carry a tunnel. A
// [Transport] adds limits to connections without a tunnel.
func NewDialer() *net.Dialer { return new(net.Dialer) }
