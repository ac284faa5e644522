package doctor

import (
	"cmp"
	"context"
	"net"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// dialer returns a function that connects to a server by the daemon's route, whatever address it is given.
func (s *clusterState) dialer(target *server) httpclient.DialFunc {
	dial := httpclient.EgressDial(target.url, s.endpoint.Proxy, nil, s.endpoint.TLS)
	return func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, cmp.Or(target.address, upstream.HostPort(target.url)))
	}
}

// tunnel connects to a server through the egress proxy, so that the proxy's errors are not taken for the server's.
func (d *doctor) tunnel(ctx context.Context, f *findings, s *clusterState, target *server) bool {
	ctx, cancel := d.step(ctx)
	defer cancel()
	conn, err := s.dialer(target)(ctx, "tcp", target.id)
	if err != nil {
		d.report(f, s, target, "egress-proxy", cause.OfError(err), "no connection to %s: %v", target.id, err)
	} else {
		conn.Close()
	}
	return err == nil
}
