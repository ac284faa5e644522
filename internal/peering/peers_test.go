package peering

import (
	"net"
	"net/netip"
	"testing"

	"github.com/kuberelay/kuberelay/gossip"
)

func TestOnlyAPeerWithItsOwnRouteIsARelay(t *testing.T) {
	n := newNetwork(t)
	a, b := n.host("a"), n.host("b")
	key := b.cluster.Keys()[server]
	b.await("b has met a", func() bool { peers, _ := b.Peers(); return len(peers) == 1 })
	_, changed := b.Peers()
	a.SetServices(map[string]string{"people": "https://a.example.org", "invalid": "ftp://a"})
	a.SetRelay(&net.TCPAddr{IP: net.IPv4zero, Port: 7947})
	b.await("a's addresses", func() bool {
		peers, _ := b.Peers()
		return len(peers) == 1 && len(peers[0].Services) == 1 && peers[0].RelayAddress == "127.0.0.1:7947"
	})
	b.await("the notification", func() bool {
		select {
		case <-changed:
			return true
		default:
			return false
		}
	})
	for _, via := range []string{"", "c", ""} {
		if err := a.gossip.Observe(gossip.Observation{Upstream: key, State: gossip.StateReady, Via: via}); err != nil {
			t.Fatal(err)
		}
		b.await("a's route", func() bool { seen := b.Observations(key); return len(seen) == 1 && seen[0].Via == via })
		if relays := b.Relays(key, false); (len(relays) == 1) != (via == "") {
			t.Errorf("through %q: relays %+v", via, relays)
		}
	}
	a.AnnounceLeave()
	b.await("a host that leaves is no relay", func() bool { return len(b.Relays(key, false)) == 0 })
	a.Leave(t.Context())
	b.await("a is gone", func() bool { peers, _ := b.Peers(); return len(peers) == 0 })
}

func TestRelayAddress(t *testing.T) {
	for want, bound := range map[string]net.Addr{"": nil, "10.0.0.2:1": &net.TCPAddr{IP: net.IPv4(10, 0, 0, 2), Port: 1}, "10.0.0.1:2": &net.TCPAddr{IP: net.IPv6zero, Port: 2}} {
		if got := relayAddress(bound, netip.MustParseAddrPort("10.0.0.1:7946")); got != want {
			t.Errorf("bound to %v: %q, want %q", bound, got, want)
		}
	}
}
