package doctor

import (
	"context"
	"net"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

// gossipPort is the default port for gossip.
const gossipPort = "7946"

// gossip runs when kuberelay is not running. It checks that the gossip port is free for TCP and UDP, and
// that peers with a plain address accept TCP connections. Only a running process can tell whether UDP gets
// through in both directions; see [doctor.peers].
func (d *doctor) gossip(ctx context.Context, bind string, peers []string) []Finding {
	var all []Finding
	if address, ok := withPort(bind); ok {
		f := &findings{of: "gossip"}
		d.port(ctx, f, address)
		d.checkUDPPort(ctx, f, address)
		all = f.list
	}
	return append(all, inParallel(peers, func(peer string) []Finding {
		address, ok := withPort(peer)
		if !ok {
			return nil
		}
		f := &findings{of: "peer " + peer}
		if host, _, _ := net.SplitHostPort(address); d.name(ctx, f, host) {
			if err := d.connect(ctx, f, address); err != nil {
				f.fail("tcp", cause.OfError(err).Remedy(cause.Reader{}), "%v", err)
			}
		}
		for i := range f.list {
			if f.list[i].Verdict == Failed { // one live peer is enough
				f.list[i].Verdict = Warning
			}
		}
		return f.list
	})...)
}

// withPort returns a peer's or this node's address as host:port; ok is false if
// only gossip itself can determine it.
func withPort(address string) (string, bool) {
	if address == "" || strings.HasPrefix(address, "_") || strings.HasPrefix(address, "exec:") {
		return "", false
	}
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address, true
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), gossipPort), true
}

// checkUDPPort checks whether UDP packets can be received at an address.
func (d *doctor) checkUDPPort(ctx context.Context, f *findings, address string) {
	c, err := new(net.ListenConfig).ListenPacket(ctx, "udp", address)
	if err == nil {
		_ = c.Close() // nothing was received
		f.ok("udp", "%s is free", address)
		return
	}
	if neterr.Of(err) == neterr.AddressInUse {
		d.portInUse(f, "udp", "ss -lunp", err)
		return
	}
	f.fail("udp", "correct gossip.bindAddress, which comes from "+d.fileWith(address), "%v", err)
}
