package endpoints

import (
	"context"
	"slices"
)

// Lookup is what discovery has found, in the daemon or in doctor.
type Lookup struct {
	Result Discovery
	// Listed are the addresses that the cluster lists. Unlisted are those that have worked, and that it has dropped
	// without a replacement.
	Listed, Unlisted []string
	PrimaryListed    bool // as in [Failover]
	// ViaHosts is true if the kubeconfig, or a response, shows that the upstreams are kuberelay hosts.
	ViaHosts bool
	// Advertised are the addresses of the upstreams that are in the list of kuberelay hosts, or that the user has added
	// to that list. A shared name is neither.
	Advertised []string
}

// Gather combines what discovery and probes have found. routes has an entry for each direct route to a server, followed
// by those through peers, which have the same ID. A server works if any of its routes does. flags is as in [Failover].
func Gather(l Lookup, routes []Address, flags bool) Failover {
	f := Failover{Discovery: l.Result, Listed: slices.Concat(l.Listed, l.Unlisted), PrimaryListed: l.PrimaryListed, Flags: flags}
	if l.ViaHosts {
		f.Discovery = Hosts
	}
	if f.Discovery == Hosts {
		f.Listed = l.Advertised
	}
	for _, route := range routes {
		route.Responded = route.Responded || slices.Contains(l.Unlisted, route.ID)
		switch i := slices.IndexFunc(f.Addresses, func(a Address) bool { return a.ID == route.ID }); {
		case i < 0:
			f.Addresses = append(f.Addresses, route)
		case route.works() && !f.Addresses[i].works():
			f.Addresses[i] = route
		}
	}
	return f
}

// Compare finds out what the kubeconfig's server is, given the addresses that the cluster lists: one of them, a load
// balancer, or a proxy with a certificate of its own. Only for such a proxy, the result is [BehindProxy] instead of
// [Listed]. previous is the last result, which stays if no address responds.
func (s Server) Compare(ctx context.Context, addresses []string, previous Discovery) (result Discovery, primaryListed bool) {
	if s.IsListed(ctx, addresses) {
		return Listed, true
	}
	if s.Foreign(ctx, addresses, previous == BehindProxy) {
		return BehindProxy, false
	}
	return Listed, false
}
