package join

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// fake is a mesh of nodes that are found at some addresses and advertise others.
type fake struct {
	mu         sync.Mutex
	advertised map[netip.AddrPort]netip.AddrPort // by the address at which a node is found
	peers      Peers
	joins      []netip.AddrPort
	leaving    bool // nodes answer, and are gone after that
	unresolved int  // look-ups that failed
}

func (f *fake) Peers() Peers {
	f.mu.Lock()
	defer f.mu.Unlock()
	return Peers{Alive: slices.Clone(f.peers.Alive), Failed: slices.Clone(f.peers.Failed), Lost: f.peers.Lost}
}

func (f *fake) Join(address netip.AddrPort) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.joins = append(f.joins, address)
	advertised, ok := f.advertised[address]
	if !ok {
		return errors.New("connection refused")
	}
	if !f.leaving && !slices.Contains(f.peers.Alive, advertised) {
		f.peers.Alive = append(f.peers.Alive, advertised)
	}
	return nil
}

func (f *fake) CountJoin(error) {}

func (f *fake) CountLookupError() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unresolved++
}

// lose has the peer that advertises an address fail.
func (f *fake) lose(address string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	at := netip.MustParseAddrPort(address)
	f.peers.Alive = slices.DeleteFunc(f.peers.Alive, func(a netip.AddrPort) bool { return a == at })
	f.peers.Failed = append(f.peers.Failed, at)
	f.peers.Lost++
}

func (f *fake) joined() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.joins)
}

func (f *fake) alive() string { return fmt.Sprint(f.Peers().Alive) }

const interval = 10 * time.Second

// search runs a search in virtual time. nodes are where nodes are found; "a=b" is one
// that advertises b.
func search(t *testing.T, r Resolver, log *zap.Logger, seeds []string, nodes ...string) (*fake, *Search) {
	t.Helper()
	f := &fake{advertised: map[netip.AddrPort]netip.AddrPort{}}
	for _, n := range nodes {
		found, advertised, other := strings.Cut(n, "=")
		if !other {
			advertised = found
		}
		f.advertised[netip.MustParseAddrPort(found)] = netip.MustParseAddrPort(advertised)
	}
	s := New(Options{Interval: interval, Resolver: r, Reachable: func(netip.AddrPort) bool { return true }, Log: log, Meter: f}, parsed(t, seeds...))
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); s.Run(ctx, f) }()
	t.Cleanup(func() { cancel(); <-done })
	return f, s
}

func parsed(t *testing.T, texts ...string) []Seed {
	t.Helper()
	var seeds []Seed
	for _, text := range texts {
		s, err := ParseSeed(text)
		if err != nil {
			t.Fatal(err)
		}
		seeds = append(seeds, s)
	}
	return seeds
}

func TestSlowLookupDelaysNoOtherPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seeds := []string{"10.0.0.1:1", "slow.example.org", "_slow._tcp.example.org", "exec:" + script(t, "echo 10.0.0.2:1")}
		f, _ := search(t, sluggish{}, zap.NewNop(), seeds, "10.0.0.1:1", "10.0.0.2:1")
		time.Sleep(time.Second)
		// Both lookups end at the same simulated time, so either peer may come first.
		if got := f.alive(); got != "[10.0.0.1:1 10.0.0.2:1]" && got != "[10.0.0.2:1 10.0.0.1:1]" {
			t.Errorf("after a second, %s are found", got)
		}
		// Nor a peer that was lost.
		f.lose("10.0.0.1:1")
		time.Sleep(2 * interval)
		if got := f.alive(); got != "[10.0.0.2:1 10.0.0.1:1]" {
			t.Errorf("two rounds after one was lost, %s are found", got)
		}
	})
}

func TestFailedLookupIsLoggedOnceForEachPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		seeds := []string{"one.example.org", "two.example.org", "exec:" + script(t, "echo failed in $$ >&2; exit 1") + " --token=secret"}
		f, _ := search(t, &names{}, zap.New(core), seeds)
		synctest.Sleep(9 * interval)
		if f.unresolved < 3*8 {
			t.Errorf("%d look-ups failed in 9 rounds", f.unresolved)
		}
		peers := map[string]bool{}
		for _, l := range logs.All() {
			peers[l.ContextMap()["peer"].(string)] = true
			if strings.Contains(fmt.Sprint(l.ContextMap()), "secret") {
				t.Errorf("the log has the arguments of a command: %v", l.ContextMap())
			}
		}
		if logs.Len() != 3 || len(peers) != 3 {
			t.Errorf("%d lines about %d peers, want one about each of three", logs.Len(), len(peers))
		}
	})
}

// counting is a resolver that counts its questions.
type counting struct {
	names
	mu    sync.Mutex
	asked int
}

func (r *counting) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked++
	return r.names.LookupNetIP(ctx, network, host)
}

func (r *counting) set(host, ip string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hosts = map[string][]netip.Addr{host: {netip.MustParseAddr(ip)}}
}

func (r *counting) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.asked
}

func TestNamesAreLookedUpWhilePeersAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &counting{}
		f, _ := search(t, r, zap.NewNop(), []string{"bastions.example.org:1"}, "10.0.0.1:1", "10.0.0.2:1")
		time.Sleep(5 * interval)
		if got := r.count(); got < 4 || f.joined() > 0 {
			t.Errorf("in five rounds without an answer, %d look-ups and %d joins", got, f.joined())
		}
		r.set("bastions.example.org", "10.0.0.1")
		time.Sleep(2 * interval)
		if got := f.alive(); got != "[10.0.0.1:1]" {
			t.Fatalf("after the name had an address, %s are found", got)
		}

		before := r.count()
		time.Sleep((lookupRounds - 10) * interval)
		if more := r.count() - before; more > 0 {
			t.Errorf("%d look-ups while nobody was missing", more)
		}
		time.Sleep(12 * interval) // and until the next round, which has a jitter
		if more := r.count() - before; more != 1 {
			t.Errorf("%d look-ups in %d rounds, want one for new addresses", more, lookupRounds)
		}

		// The peer is replaced by one at another address.
		r.set("bastions.example.org", "10.0.0.2")
		f.lose("10.0.0.1:1")
		time.Sleep(2 * interval)
		if got := f.alive(); !strings.Contains(got, "10.0.0.2:1") {
			t.Errorf("after the name had another address, %s are found", got)
		}
	})
}

// A peer may be configured by another address than it advertises: by a name with an
// AAAA record besides the A record, or by one on the other side of a NAT.
func TestSecondAddressOfAPeerIsJoinedAgainOnlyAfterALoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s := search(t, &names{}, zap.NewNop(), []string{"10.0.0.1:1"}, "10.0.0.1:1=192.0.2.1:1")
		time.Sleep(5 * interval)
		before := f.joined() // one, and the exchange after it
		time.Sleep(10 * interval)
		if more := f.joined() - before; before > 2 || more > 0 {
			t.Errorf("%d joins, and %d more while everyone was alive", before, more)
		}
		f.lose("192.0.2.1:1")
		time.Sleep(2 * interval)
		if f.alive() != "[192.0.2.1:1]" {
			t.Error("the lost peer was not looked for at its second address")
		}
		before = f.joined()
		s.Seek(parsed(t, "10.0.0.1:1"))
		synctest.Wait()
		if f.joined() == before {
			t.Error("after a reload, which may allow other networks, it was not joined again")
		}
	})
}

func TestSearchGoesOnAfterPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		plant.Twice(t, "gossip lookup")
		plant.Twice(t, "gossip join")
		r := &names{hosts: map[string][]netip.Addr{"peer.example": {netip.MustParseAddr("10.0.0.1")}}}
		f, _ := search(t, r, zap.NewNop(), []string{"peer.example:1"}, "10.0.0.1:1")
		time.Sleep(6 * interval)
		if f.alive() != "[10.0.0.1:1]" {
			t.Errorf("found %s", f.alive())
		}
	})
}

// A node that leaves answers until it stops. When it is back without peers of its own
// to look for, it has to be found here.
func TestAPeerThatAnsweredWhileItLeftIsFoundAgain(t *testing.T) {
	for name, c := range map[string]struct {
		others []string
		within time.Duration
	}{
		"the only peer":  {nil, 2 * interval},
		"one of several": {[]string{"10.0.0.2:1"}, (lookupRounds + 3) * interval},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, s := search(t, &names{}, zap.NewNop(), c.others, append(c.others, "10.0.0.1:1")...)
				time.Sleep(2 * interval)
				f.leave(true)
				s.Seek(parsed(t, append(c.others, "10.0.0.1:1")...))
				time.Sleep(interval / 2)
				f.leave(false)
				time.Sleep(c.within)
				if !strings.Contains(f.alive(), "10.0.0.1:1") {
					t.Errorf("after %v, %s are found", c.within, f.alive())
				}
			})
		})
	}
}

func (f *fake) leave(leaving bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.leaving = leaving
}

func TestAFailureIsKnownUntilThePeerIsFound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer := netip.MustParseAddrPort("10.0.0.2:7946")
		f, s := search(t, nil, zap.NewNop(), []string{peer.String()})
		synctest.Wait()
		if err := s.Failures().Joins[peer.String()]; err == nil {
			t.Error("the failure is not known")
		}
		f.mu.Lock()
		f.advertised[peer] = peer
		f.mu.Unlock()
		time.Sleep(2 * interval)
		if failed := s.Failures(); len(failed.Joins) > 0 {
			t.Errorf("%v after the peer was found", failed)
		}
	})
}
