package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

func (n *node) wantSilent(want ...string) {
	n.t.Helper()
	if got := n.silentAfter(); !slices.Equal(got, want) {
		n.t.Errorf("silent are %q, want %q", got, want)
	}
}

func TestANameOutsideTheAllowedNetworksIsSilent(t *testing.T) {
	simulate(t, func(t *testing.T) {
		outside, further := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
		down, resolver := newIP(), &failing{}
		resolver.hosts = map[string][]netip.Addr{
			"outside.example.org": {outside}, "down.example.org": {down, further}, "a": {netip.MustParseAddr("192.0.2.3")},
		}
		a := start(t, named("a"), func(c *Config, o *Options) {
			c.Peers = []string{"a", "down.example.org", "outside.example.org"}
			c.AllowedCIDRs = []string{"127.0.0.0/8"}
			o.Resolver = resolver
		})
		within(t, time.Minute, "the search", func() bool {
			failed := a.expected.search.Failures()
			return len(failed.Joins) > 0 && len(failed.Unresolved) == 0
		})
		want := []string{down.String() + ":7946", "192.0.2.1:7946"}
		a.wantSilent(want...)
		if absent := a.Snapshot().Absent; !slices.Contains(absent, Absence{"", want[1], CauseNetwork}) {
			t.Errorf("absent are %v", absent)
		}
		resolver.fail(errors.New("server misbehaving"))
		within(t, 10*time.Minute, "the outage of DNS", func() bool { return len(a.expected.search.Failures().Lookups) == 3 })
		a.wantSilent(want...)
	})
}

func TestAllListedPeersAreSilentWhileANodeCannotListen(t *testing.T) {
	simulate(t, func(t *testing.T) {
		own, other := newIP().String()+":7946", newIP().String()+":7946"
		a := start(t, named("a"), func(c *Config, o *Options) {
			c.BindAddress = own
			c.Peers = []string{own, other, "a:7946", "c.example.org"}
			o.Listen = func(context.Context, transport.Addresses, *transport.AllowList, transport.Meter) (Network, error) {
				return nil, &net.OpError{Op: "listen", Err: syscall.EADDRNOTAVAIL}
			}
		})
		a.wantSilent(other, "c.example.org")
	})
}

func TestAListedPeerIsSilentAsSoonAsItHasLeft(t *testing.T) {
	simulate(t, func(t *testing.T) {
		b := start(t, named("b"))
		a := start(t, named("a"), peersOf(b), func(_ *Config, o *Options) { o.Profile.RejoinInterval = time.Hour })
		within(t, 10*time.Second, "the mesh", func() bool { return whole([]*node{a, b}) })
		if err := b.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		within(t, 10*time.Second, "the departure", func() bool { return a.peer("b").State == PeerLeft })
		a.wantSilent("b")

		address := b.Addr().String()
		if err := b.Stop(); err != nil {
			t.Fatal(err)
		}
		start(t, named("renamed"), peersOf(a), func(c *Config, _ *Options) { c.BindAddress = address })
		within(t, 10*time.Second, "the successor", func() bool { return a.peer("renamed").State == PeerAlive })
		a.wantSilent("renamed") // nobody confirms in this test
	})
}
