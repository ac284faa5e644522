package config

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// checkLoop refuses a cluster whose servers all lead back to one of kuberelay's own listeners. This
// happens with a kubeconfig that was written for kuberelay's clients.
func (c *Cluster) checkLoop(ctx context.Context, listeners []Listener) error {
	hops := c.firstHops()
	for i := range listeners {
		l := &listeners[i]
		servesOther := l.Cluster != c.Name && l.Cluster != ""
		if servesOther || l.reach() > reachNetwork || len(hops) == 0 {
			continue
		}
		bound, err := net.ResolveTCPAddr("tcp", l.Address)
		if err != nil {
			continue // reported for the listener's address
		}
		if bound.IP == nil {
			bound.IP = net.IPv6unspecified
		}
		if !slices.ContainsFunc(hops, func(hop string) bool { return !listen.Reaches(ctx, hop, bound) }) {
			return fmt.Errorf("its server or proxy leads to kuberelay's own listener %q at %s, so requests would go round: use a kubeconfig that leads to the API servers",
				l.Name, l.Address)
		}
	}
	return nil
}

// firstHops returns the host:port that is dialled for each configured server: the server's, or an
// egress proxy's. It is empty if the kubeconfig cannot be used.
func (c *Cluster) firstHops() (hops []string) {
	if c.Connection.Load == nil {
		return nil
	}
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: c.Connection.Load, Files: c.Connection.Files, Name: c.Name})
	if err != nil {
		return nil
	}
	defer k.Close()
	servers := []*url.URL{k.Endpoint().URL}
	for _, value := range c.Servers {
		if u, err := ParseServer(value); err == nil {
			servers = append(servers, u)
		}
	}
	for _, u := range servers {
		if via, err := k.Endpoint().Proxy(&http.Request{URL: u, Header: http.Header{}}); err == nil && via != nil {
			u = via
		}
		hops = append(hops, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), u.Scheme)))
	}
	return hops
}
