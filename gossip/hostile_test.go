package gossip

import (
	"bytes"
	"context"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// stranger sends a node what it must not accept.
type stranger struct {
	t  *testing.T
	to *node
}

func (s stranger) packet(raw []byte) {
	s.t.Helper()
	conn := s.dial("udp", netip.Addr{})
	defer conn.Close()
	if _, err := conn.Write(raw); err != nil {
		s.t.Fatal(err)
	}
}

func (s stranger) dial(network string, from netip.Addr) net.Conn {
	s.t.Helper()
	var dialer net.Dialer
	if from.IsValid() && network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: from.AsSlice()}
	} else if from.IsValid() {
		dialer.LocalAddr = &net.TCPAddr{IP: from.AsSlice()}
	}
	conn, err := dialer.DialContext(s.t.Context(), network, s.to.Addr().String())
	if err != nil {
		s.t.Fatal(err)
	}
	return conn
}

// send writes raw to a connection, ends it, and waits until the other end has.
func (s stranger) send(raw []byte) {
	s.t.Helper()
	conn := s.dial("tcp", netip.Addr{})
	defer conn.Close()
	_, _ = conn.Write(raw)
	_ = conn.(*net.TCPConn).CloseWrite()
	_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second))
	_, _ = conn.Read(make([]byte, 4096))
}

func labelled(label string, raw []byte) []byte {
	return append(append([]byte{244, byte(len(label))}, label...), raw...)
}

// captured are packets between two nodes, as they were on the wire.
type captured struct {
	Network
	mu      sync.Mutex
	packets [][]byte
}

func (c *captured) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	c.mu.Lock()
	if len(c.packets) < 2000 {
		c.packets = append(c.packets, bytes.Clone(b))
	}
	c.mu.Unlock()
	return c.Network.WriteToAddress(b, a)
}

func (c *captured) taken() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([][]byte(nil), c.packets...)
}

func TestForeignPacketsAndConnectionsAreIgnoredAndCounted(t *testing.T) {
	testenv.NeedAddress(t, "127.77.0.1")
	wire := &captured{}
	sender := start(t, func(_ *Config, o *Options) {
		o.Listen = func(ctx context.Context, a transport.Addresses, allowed *transport.AllowList, m transport.Meter) (Network, error) {
			t, err := transport.Listen(ctx, a, allowed, m)
			wire.Network = t
			return wire, err
		}
	})
	n := start(t, onSockets, peersOf(sender))
	nodes := []*node{sender, n}
	within(t, 30*time.Second, "the mesh", func() bool { return whole(nodes) })
	sender.see(upstreamA, StateReady)
	within(t, 30*time.Second, "the observation", func() bool { return len(n.observed(upstreamA)) == 1 })
	within(t, 30*time.Second, "packets", func() bool { return len(wire.taken()) > 3 })
	genuine := wire.taken()[0]
	forged := bytes.Clone(genuine)
	forged[len(forged)-1] ^= 1

	s := stranger{t, n}
	for name, c := range map[string]struct {
		send   func()
		reason string
	}{
		"a packet that was changed":           {func() { s.packet(forged) }, ignoredKey},
		"a packet that was cut short":         {func() { s.packet(genuine[:len(genuine)-1]) }, ignoredKey},
		"a packet of a few bytes":             {func() { s.packet(labelled(DefaultLabel, []byte{1, 2, 3})) }, ignoredMalformed},
		"an empty packet":                     {func() { s.packet(nil) }, ignoredMalformed},
		"a packet without a label":            {func() { s.packet(genuine[2+len(DefaultLabel):]) }, ignoredLabel},
		"a packet with another label":         {func() { s.packet(labelled("consul", genuine[2+len(DefaultLabel):])) }, ignoredLabel},
		"a packet with half a label":          {func() { s.packet([]byte{244, 200, 'k'}) }, ignoredMalformed},
		"a packet that is too long":           {func() { s.packet(make([]byte, 2000)) }, ignoredOversize},
		"noise":                               {func() { s.packet(bytes.Repeat([]byte{0xA5}, 300)) }, ignoredLabel},
		"a request of a browser":              {func() { s.send([]byte("GET / HTTP/1.1\r\n\r\n")) }, ignoredLabel},
		"a connection with another label":     {func() { s.send(labelled("consul", []byte{6})) }, ignoredLabel},
		"a connection that is not encrypted":  {func() { s.send(labelled(DefaultLabel, []byte{6, 0x83})) }, ignoredPlain},
		"a connection that would send 2 GiB":  {func() { s.send(labelled(DefaultLabel, []byte{10, 0x7f, 255, 255, 255, 1})) }, ignoredOversize},
		"a connection with another key":       {func() { s.send(labelled(DefaultLabel, append([]byte{10, 0, 0, 0, 60, 1}, make([]byte, 59)...))) }, ignoredKey},
		"a connection with a label that ends": {func() { s.send([]byte{244, 9, 'k'}) }, ignoredMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			before := n.metric("ignored_total", c.reason)
			c.send()
			within(t, 30*time.Second, "its being counted as "+c.reason, func() bool { return n.metric("ignored_total", c.reason) > before })
		})
	}

	// A connection that ends without a word is a port check.
	labels, malformed := n.metric("ignored_total", ignoredLabel), n.metric("ignored_total", ignoredMalformed)
	for range 5 {
		s.send(nil)
	}
	s.send(labelled("consul", []byte{6}))
	within(t, 30*time.Second, "another label", func() bool { return n.metric("ignored_total", ignoredLabel) > labels })
	if l, m := n.metric("ignored_total", ignoredLabel), n.metric("ignored_total", ignoredMalformed); l != labels+1 || m != malformed {
		t.Errorf("%v connections were of another label and %v malformed, want 1 and 0", l-labels, m-malformed)
	}

	// What was recorded is sent again, all of it, twice.
	known := n.metric("entries_received_total", receivedNew)
	sender.see(upstreamA, StateDown)
	within(t, 30*time.Second, "the newer observation", func() bool { return n.states(upstreamA)[sender.name] == StateDown })
	for range 2 {
		for _, p := range wire.taken() {
			s.packet(p)
		}
	}
	stays(t, 300*time.Millisecond, "the newer observation", func() bool { return n.states(upstreamA)[sender.name] == StateDown })
	t.Logf("%v entries were new before, %v after", known, n.metric("entries_received_total", receivedNew))
	if !whole(nodes) {
		t.Error("the mesh has lost a member")
	}
}

func TestNodesWithOtherKeysOrLabelsDoNotJoin(t *testing.T) {
	for name, apart := range map[string]struct {
		set    setting
		reason string
	}{
		"another key":   {func(c *Config, _ *Options) { c.SecretKeyFiles = []string{keyFile(t, NewKey())} }, ignoredKey},
		"another label": {func(c *Config, _ *Options) { c.Label = "kuberelay/staging" }, ignoredLabel},
	} {
		t.Run(name, simulated(func(t *testing.T) {
			n := start(t)
			other := start(t, apart.set, peersOf(n))
			within(t, 5*time.Second, "refused joins", func() bool {
				return n.metric("ignored_total", apart.reason) > 1 && other.metric("joins_total", "error") > 1
			})
			if n.totals().alive+other.totals().alive != 0 {
				t.Error("they have joined")
			}
		}))
	}
}

func allow(ips ...netip.Addr) setting {
	return func(c *Config, _ *Options) {
		for _, ip := range ips {
			c.AllowedCIDRs = append(c.AllowedCIDRs, ip.String()+"/32")
		}
	}
}

func TestNodesInOtherNetworksAreNotPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		inside, allowed, foreign := newIP(), newIP(), newIP()
		n := start(t, at(inside.String()), allow(inside, allowed))
		friend := start(t, at(allowed.String()), peersOf(n))
		within(t, 5*time.Second, "the peer in an allowed network", func() bool { return n.totals().alive == 1 })

		outsider := start(t, at(foreign.String()), peersOf(friend))
		within(t, 5*time.Second, "both peers of the one that allows them", func() bool { return friend.totals().alive == 2 })
		before := n.metric("ignored_total", ignoredCIDR)
		within(t, 5*time.Second, "a report about the outsider", func() bool { return n.metric("ignored_total", ignoredCIDR) > before })
		if got := n.peer(outsider.name); got.Name != "" {
			t.Errorf("it became a peer: %+v", got)
		}

		c := n.life.config
		c.AllowedCIDRs = nil
		if err := n.Reload(c, false); err != nil {
			t.Fatal(err)
		}
		within(t, 10*time.Second, "the outsider, after a reload that allows it", func() bool { return n.totals().alive == 2 })
	})
}

func TestNodesOwnAddressMustBeAllowed(t *testing.T) {
	simulate(t, func(t *testing.T) {
		if err := unstarted(t, allow(newIP())).Start(t.Context()); err == nil {
			t.Error("it started")
		}
		n := start(t)
		c := n.life.config
		c.AllowedCIDRs = []string{"10.0.0.0/8"}
		if err := n.Reload(c, false); err == nil {
			t.Error("it was reloaded")
		}
	})
}

// A node with the key is trusted, and may still send nonsense.
func TestNonsenseOfAPeerIsIgnoredAndCounted(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		n, d := nodes[0], nodes[0].endpoint.delegate
		n.see(upstreamA, StateReady)
		fact := func(node string, epoch uint64, f *wire.Fact) func() {
			return func() {
				d.NotifyMsg(wire.Encode(&wire.Message{Records: []*wire.Record{{Node: node, Epoch: epoch, Facts: []*wire.Fact{f}}}}))
			}
		}
		forged := &wire.Fact{Kind: wire.Fact_OBSERVATION, Seq: 1 << 40, Upstream: []byte("12345678"), Body: encodeObservation(Observation{State: StateDown})}
		for name, c := range map[string]struct {
			send   func()
			reason string
		}{
			"a message of another version":    {func() { d.NotifyMsg([]byte{9, 9}) }, ignoredVersion},
			"a message that cannot be read":   {func() { d.NotifyMsg([]byte{1, 0xff}) }, ignoredMalformed},
			"a message that is too long":      {func() { d.NotifyMsg(make([]byte, wire.MaxMessage+1)) }, ignoredOversize},
			"an exchange that cannot be read": {func() { d.MergeRemoteState([]byte{1, 0xff}, false) }, ignoredMalformed},
			"an exchange that is too long":    {func() { d.MergeRemoteState(make([]byte, wire.MaxState+1), false) }, ignoredOversize},
			"a fact in this node's name":      {fact(n.name, n.known.own.epoch, forged), ignoredOwnName},
			"a fact of an unknown kind":       {fact("x", 1, &wire.Fact{Kind: 99, Seq: 1}), ignoredKind},
			"a decision of an unknown kind": {func() {
				n.take(&wire.Decision{Kind: 99, Target: []byte("12345678"), Counter: 1, By: "x", Body: []byte("\x08\x01")})
			}, ignoredKind},
			"a decision that ended in 1970": {func() {
				n.take(encodeDecision(Decision{Kind: Drain, Target: upstreamA, Until: time.UnixMilli(5), Counter: 1, By: "x"}))
			}, ignoredExpired},
		} {
			before := n.metric("ignored_total", c.reason)
			c.send()
			if got := n.metric("ignored_total", c.reason); got != before+1 {
				t.Errorf("%s: ignored for the reason %s %v times, want 1", name, c.reason, got-before)
			}
		}
		within(t, 5*time.Second, "the node's own facts to be restored at the peer", func() bool { return nodes[1].states(upstreamA)[n.name] == StateReady })
	})
}

func TestMeshOfIPv6(t *testing.T) {
	testenv.NeedAddress(t, "::1")
	first := start(t, onSockets, at("[::1]:0"))
	n := start(t, onSockets, at("[::1]:0"), peersOf(first), func(c *Config, _ *Options) { c.AllowedCIDRs = []string{"::1/128"} })
	within(t, 30*time.Second, "the mesh", func() bool { return n.totals().alive == 1 && first.totals().alive == 1 })
	n.see(upstreamA, StateDown)
	within(t, 30*time.Second, "an observation", func() bool { return first.states(upstreamA)[n.name] == StateDown })
	within(t, 30*time.Second, "an answer by UDP", func() bool { return n.peer(first.name).UDP == UDPOK && first.peer(n.name).UDP == UDPOK })
	if ignored := n.metric("ignored_total", "") + first.metric("ignored_total", ""); ignored != 0 {
		t.Errorf("%v messages were ignored", ignored)
	}
}
