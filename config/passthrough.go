package config

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"

	"github.com/kuberelay/kuberelay/proxy/filter"
)

// DefaultMaxConnectionsPerAddress is what a zero Listener.MaxConnectionsPerAddress stands for.
const DefaultMaxConnectionsPerAddress = 1000

// Passes reports whether listeners of the mode pass connections on without reading them.
func (m Mode) Passes() bool { return m == Passthrough || m == Connect }

// Allowed returns the valid networks of AllowedCIDRs.
func (l *Listener) Allowed() (networks []netip.Prefix) {
	for _, text := range l.AllowedCIDRs {
		if p, err := netip.ParsePrefix(text); err == nil {
			networks = append(networks, p)
		}
	}
	return networks
}

const needsCIDRs = "list the clients' networks in allowedCIDRs, or 0.0.0.0/0 and ::/0 for everyone"

func (l *Listener) validatePassthrough(field string, p *problems) {
	for _, f := range []struct {
		name string
		set  bool
	}{
		{"identify", l.Identify != nil},
		{"tls", l.TLS != nil},
		{"hosts", l.Hosts != nil},
		{"http2", !l.HTTP2},
		{"maxHeaderBytes", l.MaxHeaderBytes != DefaultMaxHeaderBytes && l.MaxHeaderBytes != maxMaxHeaderBytes},
		{"filter", !reflect.DeepEqual(l.Filter, filter.Config{}) && !isDefaultFilter(l.Filter)},
		{"apiPrefix", l.APIPrefix != DefaultAPIPrefix},
		{"staticDir", l.StaticDir != ""},
		{"staticPrefix", l.StaticPrefix != DefaultStaticPrefix},
		{"appendServerPath", l.AppendServerPath},
	} {
		if f.set {
			p.add(field+"."+f.name,
				fmt.Errorf("has no effect with mode %s, where clients speak TLS with the API server itself: remove it", l.Mode))
		}
	}
	p.addNetworks(field+".allowedCIDRs", l.AllowedCIDRs)
	switch reach := l.reach(); {
	case reach == reachNetwork && len(l.AllowedCIDRs) == 0:
		p.add(field+".address", errors.New("other machines can reach it: "+needsCIDRs))
	case reach == reachUnix && len(l.AllowedCIDRs) > 0:
		p.add(field+".allowedCIDRs", errors.New("has no effect on a Unix socket: use socketMode"))
	}
	if l.MaxConnectionsPerAddress < 0 {
		p.add(field+".maxConnectionsPerAddress", fmt.Errorf("%d: want at least 1 (default %d)",
			l.MaxConnectionsPerAddress, DefaultMaxConnectionsPerAddress))
	}
}

// addNetworks checks a list of networks.
func (p *problems) addNetworks(field string, networks []string) {
	for i, text := range networks {
		at := fmt.Sprintf("%s[%d]", field, i)
		switch network, err := netip.ParsePrefix(text); {
		case err != nil || network.Addr().Is4In6():
			p.add(at, fmt.Errorf("%q: want a network such as 10.1.0.0/24, 10.1.0.7/32 or fd00::/8", shorten(text)))
		case network != network.Masked():
			p.add(at, fmt.Errorf("%q: want %s for the network, or %s/%d for the host",
				text, network.Masked(), network.Addr(), network.Addr().BitLen()))
		}
	}
}

// rejectPassthroughFields reports the fields of a single or shared listener that apply only to
// passthrough and connect listeners.
func (l *Listener) rejectPassthroughFields(field string, p *problems) {
	const only = "applies only to the modes passthrough and connect: "
	if l.AllowedCIDRs != nil {
		p.add(field+".allowedCIDRs", errors.New(only+"remove it, and use a firewall"))
	}
	if l.MaxConnectionsPerAddress != 0 {
		p.add(field+".maxConnectionsPerAddress", errors.New(only+"remove it"))
	}
}
