package gossip

import (
	"errors"
	"io"
	"slices"
	"testing"
	"time"
)

func (n *node) awaitAbsent(want ...Absence) {
	n.t.Helper()
	deadline := time.Now().Add(time.Minute)
	for !slices.Equal(n.Snapshot().Absent, want) {
		if time.Now().After(deadline) {
			n.t.Fatalf("absent for %s are %v, want %v", n.name, n.Snapshot().Absent, want)
		}
		pass(time.Second)
	}
}

func (n *node) shutDown() {
	n.t.Helper()
	if err := errors.Join(n.Leave(n.t.Context()), n.Stop()); err != nil {
		n.t.Fatal(err)
	}
}

func TestBothSidesKnowThatTheirKeysDifferUntilTheyAreTheSame(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := advertising(t, "a")
		b := advertising(t, "b", a)
		address := b.Addr().String()
		b.shutDown()
		a.awaitAbsent(Absence{"b", address, CauseLeft})

		otherKey := func(c *Config, _ *Options) { c.SecretKeyFiles = []string{keyFile(t, NewKey())} }
		b = start(t, named("b"), at(address), peersOf(a), otherKey, realTiming)
		b.awaitAbsent(Absence{"", a.Addr().String(), CauseKey})
		a.awaitAbsent(Absence{"b", address, CauseKey})
		stays(t, time.Minute, "a names the key", func() bool { return a.Snapshot().Absent[0].Cause == CauseKey })

		b.shutDown()
		a.awaitAbsent(Absence{"b", address, CauseLeft})

		b = start(t, named("b"), at(address), peersOf(a), otherKey, realTiming)
		a.awaitAbsent(Absence{"b", address, CauseKey})
		c := b.life.config
		c.SecretKeyFiles = a.life.config.SecretKeyFiles
		if err := b.Reload(c, false); err != nil {
			t.Fatal(err)
		}
		a.awaitAbsent()
		b.awaitAbsent()
	})
}

func TestAStrangerWithAnotherKeyIsNoPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := advertising(t, "a")
		b := advertising(t, "b", a)
		b.shutDown()
		stranger := start(t, peersOf(a), realTiming, func(c *Config, _ *Options) { c.SecretKeyFiles = []string{keyFile(t, NewKey())} })
		stranger.awaitAbsent(Absence{"", a.Addr().String(), CauseKey})
		if got := a.Snapshot().Absent; len(got) != 1 || got[0].Cause != CauseLeft {
			t.Errorf("%v, want only that b has left", got)
		}
	})
}

func TestAPeerOutsideTheAllowedNetworks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := advertising(t, "a")
		b := advertising(t, "b", a)
		c := a.life.config
		c.AllowedCIDRs = []string{a.ip.String() + "/32"}
		if err := a.Reload(c, false); err != nil {
			t.Fatal(err)
		}
		a.awaitAbsent(Absence{"b", b.Addr().String(), CauseNetwork})
	})
}

func TestNobodyIsMissingAtAnAddressThatItsHostHasLeft(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const oldB, oldC = "127.76.0.2:7946", "127.76.0.3:7946"
		a := start(t, realTiming, func(c *Config, _ *Options) {
			c.Peers, c.PeerNames = []string{oldB, oldC}, map[string]string{oldB: "b", oldC: "c"}
		})
		a.awaitAbsent(Absence{"b", oldB, CauseClosedPort}, Absence{"c", oldC, CauseClosedPort})
		advertising(t, "b", a)
		if _, err := a.Decide(Removal("c", "127.76.0.4:7946", nil)); err != nil {
			t.Fatal(err)
		}
		a.awaitAbsent()
		if silent := a.silentAfter(); slices.Contains(silent, oldB) || slices.Contains(silent, oldC) {
			t.Errorf("a revocation waits for %q", silent)
		}
	})
}

func TestTheArgumentsOfAProgramThatFindsNoPeersAreNotShown(t *testing.T) {
	a := start(t, func(c *Config, _ *Options) { c.Peers = []string{"exec:/nonexistent/peers --token=secret"} })
	within(t, time.Minute, "the failure", func() bool { return len(a.Snapshot().Absent) > 0 })
	if got, want := a.Snapshot().Absent[0], (Absence{"", "exec:/nonexistent/peers", CauseLookup}); got != want {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestWhyAJoinHasFailed(t *testing.T) {
	for err, want := range map[error]Cause{
		errors.New("dial tcp 10.0.0.1:0->10.0.0.2:7946: bind: cannot assign requested address"): CauseOwnAddress,
		errors.New("dial tcp 10.0.0.2:7946: connect: connection refused"):                       CauseClosedPort,
		errors.New("dial tcp 10.0.0.2:7946: i/o timeout"):                                       CauseSilent,
		errors.New("remote error: no installed keys could decrypt the message"):                 CauseKey,
		io.EOF: CauseRejected,
	} {
		if got := causeOf(err); got != want {
			t.Errorf("%v: %s, want %s", err, got, want)
		}
	}
}

func TestAConfiguredPeerOutsideTheAllowedNetworksIsReported(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const outside = "127.76.0.2:7946"
		ip := newIP()
		a := start(t, at(ip.String()), allow(ip), realTiming, func(c *Config, _ *Options) {
			c.Peers = []string{outside, outside}
		})
		a.awaitAbsent(Absence{"", outside, CauseNetwork})
		if silent := a.silentAfter(); !slices.Equal(silent, []string{outside}) {
			t.Errorf("a revocation warns of %q, want %s", silent, outside)
		}
		c := a.life.config
		c.Peers = nil
		if err := a.Reload(c, false); err != nil {
			t.Fatal(err)
		}
		a.awaitAbsent()
	})
}
