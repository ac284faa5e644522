package gossip

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// failing is a resolver that fails until its error is removed.
type failing struct {
	names
	mu  sync.Mutex
	err error
}

func (r *failing) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	r.mu.Lock()
	err := r.err
	r.mu.Unlock()
	if err != nil {
		return nil, err
	}
	return r.names.LookupNetIP(ctx, network, host)
}

func (r *failing) fail(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.err = err
}

// troubled starts a node that cannot listen, and checks that it reports that.
func troubled(t *testing.T, because string, settings ...setting) *node {
	t.Helper()
	core, logs := observer.New(zap.ErrorLevel)
	n := unstarted(t, append(settings, func(_ *Config, o *Options) { o.Log = zap.New(core) })...)
	if err := n.Start(t.Context()); err != nil {
		t.Fatalf("Start: %v", err)
	}
	within(t, 5*time.Second, "the reason", func() bool { return strings.Contains(n.Trouble(), because) })
	within(t, 5*time.Second, "the log line", func() bool { return logs.FilterMessageSnippet("gossip cannot start").Len() == 1 })
	if got := n.metric("running", ""); got != 0 {
		t.Errorf("the metric running is %v", got)
	}
	return n
}

func (n *node) recovers() {
	n.t.Helper()
	within(n.t, 10*time.Second, "the peer", func() bool { return n.totals().alive == 1 })
	if n.Trouble() != "" || n.metric("running", "") != 1 {
		n.t.Errorf("it is a member, and reports %q", n.Trouble())
	}
}

func TestAddressInUseIsTriedAgain(t *testing.T) {
	simulate(t, func(t *testing.T) {
		peer := start(t)
		other := start(t)
		n := troubled(t, "address already in use", at(other.Addr().String()), peersOf(peer))
		i, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, On: true})
		if err != nil {
			t.Fatal(err)
		}
		n.see(upstreamA, StateDown)
		if err := n.Reload(n.life.config, false); err != nil {
			t.Errorf("a reload meanwhile: %v", err)
		}
		if err := n.Start(t.Context()); err == nil {
			t.Error("it was started twice")
		}
		if err := other.Stop(); err != nil {
			t.Fatal(err)
		}
		n.recovers()
		within(t, 3*time.Second, "what it saw and decided meanwhile", func() bool {
			got := peer.gotDecisions()
			return len(got) == 1 && got[0].Counter == i.Counter && peer.states(upstreamA)[n.name] == StateDown
		})
	})
}

func TestAnAddressThatComesUpLateIsBoundAtOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		other := start(t)
		n := troubled(t, "address already in use", at(other.Addr().String()))
		interval := n.endpoint.options.Profile.RejoinInterval
		pass(2 * interval)
		if err := other.Stop(); err != nil {
			t.Fatal(err)
		}
		within(t, interval/5, "the next attempt", func() bool { return n.Trouble() == "" })
	})
}

func TestAddressThatIsMissingAtFirstIsWaitedFor(t *testing.T) {
	t.Run("a name that cannot be resolved yet", simulated(func(t *testing.T) {
		peer := start(t)
		resolver := &failing{err: &net.DNSError{Err: "server misbehaving", Name: "me.example.org", IsTemporary: true}}
		ip := newIP()
		resolver.names.hosts = map[string][]netip.Addr{"me.example.org": {ip}}
		n := troubled(t, "server misbehaving", peersOf(peer), at(netip.AddrPortFrom(ip, 0).String()), func(c *Config, o *Options) {
			c.AdvertiseAddress, o.Resolver = "me.example.org:7946", resolver
			c.BindAddress = netip.AddrPortFrom(ip, 7946).String()
		})
		resolver.fail(nil)
		n.recovers()
	}))
	t.Run("an interface that is not up yet", simulated(func(t *testing.T) {
		peer := start(t)
		var mu sync.Mutex
		var there []transport.Candidate
		ip := newIP()
		n := troubled(t, "this host has no address", peersOf(peer), func(c *Config, o *Options) {
			c.BindAddress = netip.AddrPortFrom(netip.IPv4Unspecified(), 17946).String()
			o.host = func() ([]transport.Candidate, error) {
				mu.Lock()
				defer mu.Unlock()
				return there, nil
			}
		})
		mu.Lock()
		there = []transport.Candidate{{IP: ip, Interface: "eth0", Private: true}}
		mu.Unlock()
		n.recovers()
	}))
}

func TestNodeThatCannotListenCanBeStopped(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := troubled(t, "address already in use", at(start(t).Addr().String()))
		began := time.Now()
		if err := n.Leave(t.Context()); err != nil {
			t.Errorf("Leave: %v", err)
		}
		if err := n.Stop(); err != nil { // main_test looks for what is left
			t.Errorf("Stop: %v", err)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("that took %v", took)
		}
	})
}

// What opens the network is the program's, and may take as long as its context lasts.
func TestStopEndsAStartThatIsUnderWay(t *testing.T) {
	var stopping sync.WaitGroup
	var n *node
	n = unstarted(t, func(_ *Config, o *Options) {
		o.Listen = func(ctx context.Context, _ transport.Addresses, _ *transport.AllowList, _ transport.Meter) (Network, error) {
			stopping.Go(func() {
				if err := n.Stop(); err != nil {
					t.Errorf("Stop: %v", err)
				}
			})
			<-ctx.Done()
			return nil, ctx.Err()
		}
	})
	if err := n.Start(t.Context()); !errors.Is(err, context.Canceled) {
		t.Errorf("Start: %v, want %v: Stop has to wait for it", err, context.Canceled)
	}
	stopping.Wait()
}

// A person has to correct them.
func TestInvalidConfigurationsAreErrorsOfStart(t *testing.T) {
	two := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")}
	for name, set := range map[string]setting{
		"a name with two addresses": func(c *Config, o *Options) {
			c.AdvertiseAddress, o.Resolver = "two.example.org", &names{hosts: map[string][]netip.Addr{"two.example.org": two}}
		},
		"two addresses to choose from": func(c *Config, o *Options) {
			c.BindAddress = "0.0.0.0:7946"
			o.host = func() ([]transport.Candidate, error) {
				return []transport.Candidate{{IP: two[0], Private: true}, {IP: two[1], Private: true}}, nil
			}
		},
		"an address that is not allowed": func(c *Config, _ *Options) { c.AllowedCIDRs = []string{"192.0.2.0/24"} },
	} {
		t.Run(name, func(t *testing.T) {
			n := unstarted(t, set)
			if err := n.Start(t.Context()); err == nil {
				t.Error("no error")
			}
		})
	}
	t.Run("a start that is called off", func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		n := unstarted(t, func(c *Config, o *Options) { c.AdvertiseAddress, o.Resolver = "slow.example.org", silent{} })
		if err := n.Start(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("error %v", err)
		}
	})
}

// Others wait for it.
func TestStartDoesNotWaitForASlowNameServer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := unstarted(t, func(c *Config, o *Options) { c.AdvertiseAddress, o.Resolver = "slow.example.org", silent{} })
		began := time.Now()
		if err := n.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took > 2*firstListenTimeout {
			t.Errorf("Start took %v, want %v at most", took, firstListenTimeout)
		}
		within(t, time.Second, "the reason", func() bool { return strings.Contains(n.Trouble(), "slow.example.org") })
	})
}
