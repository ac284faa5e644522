package gossip

import (
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// An operator changes the key by replacing its file on one node after the other. Each node then
// goes through three steps by itself: it adds the new key, encrypts with the new key once all live
// peers have it, and drops the old key once no live peer encrypts with that.

// nextKeys returns the keys to use now, if wanted are the configured ones. m.starting is held.
func nextKeys(m *Mesh, wanted []key) ([]key, error) {
	if m.keys.check(wanted, peerKeys(m)) == nil {
		return wanted, nil
	}
	askPeers(m) // a peer may have reloaded a moment ago
	peers, ids, now := peerKeys(m), keyIDs(wanted), m.keys.ids()
	replaces := !slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(now, id) }) && len(now)+len(ids) <= wire.MaxKeys
	if replaces || slices.Equal(ids, keyIDs(m.wanted)) {
		return m.keys.towards(wanted, peers), nil
	}
	return wanted, m.keys.check(wanted, peers)
}

// towards returns the furthest step towards the wanted keys that cuts off no peer.
func (k *keyring) towards(wanted []key, peers map[string][]string) []key {
	now := *k.keys.Load()
	for _, next := range [][]key{wanted, union(wanted, now)} {
		if k.check(next, peers) == nil {
			return next
		}
	}
	return union(now, wanted)
}

// union returns the keys in first, and then the other keys in second.
func union(first, second []key) []key {
	ids := keyIDs(first)
	return slices.Concat(first, slices.DeleteFunc(slices.Clone(second), func(k key) bool { return slices.Contains(ids, k.id()) }))
}

// advanceKeys takes the next step of a change of keys, if the peers are ready for it.
func advanceKeys(m *Mesh) {
	if !m.starting.TryLock() { // Stop holds the lock while it waits for the caller
		return
	}
	defer m.starting.Unlock()
	if m.wanted == nil {
		return
	}
	if err := rotate(m, m.keys.towards(m.wanted, peerKeys(m)), m.wanted); err != nil {
		m.log.Error("cannot change the gossip keys", zap.Error(err))
	}
}

var askingPeers = guard.At("gossip question for keys")

// askPeers exchanges all facts with each live peer. A peer that does not answer within the stream
// timeout keeps the facts that are known of it.
func askPeers(m *Mesh) {
	if m.members.Load() == nil || m.left || m.stopped {
		return
	}
	var work sync.WaitGroup
	for _, address := range (membership{m}).Peers().Alive {
		askingPeers.Join(&work, func() { _ = membership{m}.Join(address) })
	}
	work.Wait()
}

// peerKeys returns the IDs of the keys of each live peer that was not removed, as far as they are
// known.
func peerKeys(m *Mesh) map[string][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys := map[string][]string{}
	for _, p := range m.known.peerTable.living() {
		if facts, _ := m.known.nodeInfo(p.name); !m.known.removed(p.name) {
			keys[p.name] = facts.GetKeyIds()
		}
	}
	return keys
}

// rotate puts keys into use, and publishes which they are. If they are not yet the wanted ones,
// [advanceKeys] goes on from there. m.starting is held.
func rotate(m *Mesh, keys, wanted []key) error {
	before, after := m.keys.ids(), keyIDs(keys)
	changed := !slices.Equal(before, after)
	if changed {
		if err := m.keys.rotate(keys); err != nil {
			return err
		}
	}
	if m.wanted = wanted; slices.Equal(after, keyIDs(wanted)) {
		m.wanted = nil
	}
	if !changed {
		return nil
	}
	m.mu.Lock()
	m.known.own.keyIDs = after
	m.known.own.describe(true)
	m.mu.Unlock()
	m.log.Info("gossip keys changed", zap.Strings("before", before), zap.Strings("keys", after), zap.Bool("waits-for-peers", m.wanted != nil))
	return nil
}
