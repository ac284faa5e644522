package peering

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/hosts"
)

// Hosts returns the hosts that serve the listener of a name: the live peers that are not leaving,
// and this host if it has a URL. Removed hosts are left out. It also works on a nil Mesh.
func Hosts(m *Mesh, listener, own string) hosts.List {
	all := []hosts.Host{}
	if own != "" && !IsRemoved(m) {
		all = append(all, hosts.Host{Name: m.Name(), URL: own})
	}
	peers, _ := m.Peers()
	for _, p := range peers {
		if u, err := hosts.ParseURL(p.Services[listener]); err == nil && !p.Leaving {
			all = append(all, hosts.Host{Name: p.Name, URL: u.String()})
		}
	}
	slices.SortFunc(all, func(a, b hosts.Host) int { return strings.Compare(a.Name, b.Name) })
	return hosts.List{Hosts: all[:min(len(all), hosts.Max)]}
}

const (
	// joinWait is how long a starting host serves nobody unless it knows its peers' decisions.
	joinWait = 2 * time.Second
	// uninformedFor is how long it asks clients to prefer other hosts. Its peers may be gone for good.
	uninformedFor = 30 * time.Second
)

// AwaitDecisions returns when the decisions of some peer are in force here, after [joinWait], or
// when ctx ends.
func AwaitDecisions(ctx context.Context, m *Mesh) {
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !m.joined.Load() {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
	m.options.Decided()
}

// Uninformed reports whether a host that started at a time may lack revocations that were made
// while it was away.
func Uninformed(m *Mesh, started time.Time) bool {
	return !m.joined.Load() && time.Since(started) < uninformedFor
}
