package portforward

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// address is a local address. The two addresses of localhost are optional, because a host may lack IPv4 or IPv6.
type address struct {
	ip       netip.Addr
	optional bool
}

// parseAddresses reads --address. IPv4 comes first, as in kubectl's output.
func parseAddresses(words []string) ([]address, error) {
	var all []address
	for _, word := range words {
		if word == "localhost" {
			continue
		}
		ip, err := netip.ParseAddr(word)
		if err != nil {
			return nil, fmt.Errorf("--address: %q is not a valid IP address or localhost", word)
		}
		all = append(all, address{ip: ip.Unmap()})
	}
	if slices.Contains(words, "localhost") {
		all = append(all, address{netip.AddrFrom4([4]byte{127, 0, 0, 1}), true}, address{netip.IPv6Loopback(), true})
	}
	if len(all) == 0 {
		return nil, errors.New("--address: you must specify at least 1 address")
	}
	slices.SortStableFunc(all, func(a, b address) int { return a.ip.Compare(b.ip) })
	return slices.CompactFunc(all, func(a, b address) bool { return a.ip == b.ip }), nil
}

// listen opens one port on all addresses; 0 means any free one. Unlike kubectl it fails if
// the port is in use on just one of localhost's addresses, where clients would reach the
// other program.
func listen(ctx context.Context, addresses []address, port int) (opened []*net.TCPListener, err error) {
	chosen := port
	for _, a := range addresses {
		network := "tcp6"
		if a.ip.Is4() {
			network = "tcp4"
		}
		var l net.Listener
		l, err = new(net.ListenConfig).Listen(ctx, network, netip.AddrPortFrom(a.ip, uint16(chosen)).String())
		if tcp, ok := l.(*net.TCPListener); ok {
			opened = append(opened, tcp)
			chosen = int(netip.MustParseAddrPort(tcp.Addr().String()).Port())
			continue
		}
		portTaken := port != 0 && neterr.Of(err) == neterr.AddressInUse
		if !a.optional || portTaken {
			for _, l := range opened {
				_ = l.Close()
			}
			opened = nil
			break
		}
	}
	if len(opened) == 0 {
		return nil, fmt.Errorf("unable to listen on port %d: %w (choose another local port, or :REMOTE for any free one)",
			port, err)
	}
	return opened, nil
}
