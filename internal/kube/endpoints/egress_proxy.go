package endpoints

import (
	"net"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cause"
)

// onlyProxyPrevents reports whether no address has ever responded through the egress proxy, and there would be failover
// if those addresses worked. The caller knows of a working address, which NO_PROXY must therefore cover.
func (f Failover) onlyProxyPrevents() bool {
	proxied := false
	f.Addresses = slices.Clone(f.Addresses)
	for i, a := range f.Addresses {
		if !a.Proxied {
			continue
		}
		if a.Responded || !a.Cause.Unanswered() {
			return false
		}
		proxied = true
		f.Addresses[i] = Address{ID: a.ID, Discovered: a.Discovered, Cause: cause.None}
	}
	return proxied && f.Verdict().Available
}

// proxyRemedy leaves the route to the user, because the egress proxy may refuse the addresses on purpose.
func (f Failover) proxyRemedy() string {
	var names []string
	discovered := false
	for _, a := range f.Addresses {
		if host, _, err := net.SplitHostPort(a.ID); err == nil && a.Proxied {
			names = append(names, host)
			discovered = discovered || a.Discovered
		}
	}
	slices.Sort(names)
	remedy := "add " + strings.Join(slices.Compact(names), ",") + " to NO_PROXY in kuberelay's environment"
	if !discovered {
		return remedy
	}
	turnOff := "set clusters[].discovery.mode to none"
	if f.Flags {
		turnOff = "give kuberelay proxy or run --discover-servers=false"
	}
	return remedy + ". If they cannot or must not be reached directly, " + turnOff
}
