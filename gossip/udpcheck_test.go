package gossip

import (
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

func TestBlockedUDPIsReported(t *testing.T) {
	for name, count := range map[string]int{
		"between two nodes":          2, // memberlist pings by TCP
		"between two of three nodes": 3, // memberlist pings through the third, and logs nothing
	} {
		t.Run(name, simulated(func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			nodes := startMesh(t, count, func(_ *Config, o *Options) { o.Log = zap.New(core) })
			a, b := nodes[0], nodes[1]
			within(t, 5*time.Second, "pings", func() bool { return a.peer(b.name).UDP == UDPOK && b.peer(a.name).UDP == UDPOK })

			lan.cut("udp", nodes[:1], nodes[1:2])
			within(t, 10*time.Second, "the report", func() bool {
				return a.peer(b.name).UDP == UDPBlocked && b.peer(a.name).UDP == UDPBlocked
			})
			if a.totals().alive != count-1 || a.metric("udp_blocked_peers", "") != 1 {
				t.Errorf("%d peers, %v blocked", a.totals().alive, a.metric("udp_blocked_peers", ""))
			}
			said := logs.FilterMessageSnippet("UDP to the peer is blocked").FilterField(zap.String("peer", b.name))
			if said.Len() != 1 {
				t.Errorf("logged %d times", said.Len())
			}
			// The check itself is not counted at the other end.
			if got := b.metric("ignored_total", ""); got != 0 {
				t.Errorf("the peer ignored %v things", got)
			}
			// A decision arrives nevertheless, at once.
			if _, err := a.Decide(Decision{Kind: Drain, Target: upstreamA, On: true}); err != nil {
				t.Fatal(err)
			}
			within(t, time.Second, "the decision", func() bool { return len(b.gotDecisions()) == 1 })

			lan.cut("", nodes[:1], nodes[1:2])
			within(t, 10*time.Second, "the end of it", func() bool { return a.peer(b.name).UDP == UDPOK })
			reported := false
			for _, p := range a.gotPeers() {
				reported = reported || p.UDP == UDPBlocked
			}
			if !reported {
				t.Error("the hook was not called")
			}
		}))
	}
}

func TestUnreachablePeerIsNotReportedAsBlocked(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		a, b := nodes[0], nodes[1]
		within(t, 5*time.Second, "a ping", func() bool { return a.peer(b.name).UDP == UDPOK })
		// The third one still reaches both, so that both stay members.
		lan.cut("all", nodes[:1], nodes[1:2])
		within(t, 10*time.Second, "the report", func() bool { return a.peer(b.name).UDP == UDPUnknown && a.peer(b.name).State == PeerAlive })
		if a.metric("udp_blocked_peers", "") != 0 {
			t.Error("it counts as blocked")
		}
	})
}

// The kernel accepts connections for a frozen process.
func TestOnlyAProcessThatClosesTheStreamRespondsOverTCP(t *testing.T) {
	here := netip.MustParseAddrPort("127.0.0.1:0")
	tr, err := transport.Listen(t.Context(), transport.Addresses{Bind: here, Advertise: here}, transport.NewAllowList(nil), unmetered{})
	if err != nil {
		t.Fatal(err)
	}
	defer tr.Shutdown()
	for running, timeout := range map[bool]time.Duration{true: time.Minute, false: 10 * time.Millisecond} {
		peer, err := net.Listen("tcp", here.String())
		if err != nil {
			t.Fatal(err)
		}
		conn, err := tr.DialTimeout(peer.Addr().String(), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		if running {
			accepted, err := peer.Accept()
			if err != nil {
				t.Fatal(err)
			}
			go func() {
				_, _ = io.Copy(io.Discard, accepted)
				accepted.Close()
			}()
		}
		check := udpCheck{endpoint: &endpoint{label: "mesh"}, profile: Profile{StreamTimeout: timeout}}
		if got := check.responds(conn); got != running {
			t.Errorf("the process runs: %t, and responds: %t", running, got)
		}
		conn.Close()
		peer.Close()
	}
}

type unmetered struct{}

func (unmetered) CountBytes(string, string, int) {}
func (unmetered) Refuse(transport.Refusal)       {}
