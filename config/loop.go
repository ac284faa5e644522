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
		if len(hops) > 0 && !slices.ContainsFunc(hops, func(hop string) bool { return !c.loops(ctx, hop, l) }) {
			return fmt.Errorf("its server or proxy leads to kuberelay's own listener %q at %s, so requests would go round: use a kubeconfig that leads to the API servers, or list them in servers",
				l.Name, l.Address)
		}
	}
	return nil
}

// LoopWarnings returns a warning for each configured server or egress proxy that is one of its cluster's
// own listeners on this host. It looks up their names, for at most 5 s.
func (c *Configuration) LoopWarnings() (warnings []string) {
	ctx, cancel := context.WithTimeout(context.Background(), startTimeout)
	defer cancel()
	for i := range c.Clusters {
		cluster := &c.Clusters[i]
		for _, hop := range slices.Compact(slices.Sorted(slices.Values(cluster.firstHops()))) {
			for j := range c.Listeners {
				if l := &c.Listeners[j]; cluster.loops(ctx, hop, l) {
					warnings = append(warnings, fmt.Sprintf(
						"cluster %q: %s leads to kuberelay's own listener %q, and adds no failover: make sure that servers lists every API server",
						cluster.Name, hop, l.Name))
				}
			}
		}
	}
	return warnings
}

// loops reports whether a listener serves the cluster, and a connection to hop would arrive there.
func (c *Cluster) loops(ctx context.Context, hop string, l *Listener) bool {
	if servesOther := l.Cluster != c.Name && l.Cluster != ""; servesOther || l.reach() > reachNetwork {
		return false
	}
	bound, err := net.ResolveTCPAddr("tcp", l.Address)
	if err != nil {
		return false // reported for the listener's address
	}
	if bound.IP == nil {
		bound.IP = net.IPv6unspecified
	}
	return listen.Reaches(ctx, hop, bound)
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
