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
// peers have it, and drops the old key once no live peer encrypts with it.

// keyChanger takes the keyring through these steps.
type keyChanger struct {
	*keyring
	known    *meshState
	endpoint *endpoint
	log      *zap.Logger

	mu     sync.Mutex // serialises changes
	wanted []key      // guarded by mu: the configured keys while old ones are still in use, and otherwise nil
}

// change begins a change to the wanted keys: see [Mesh.Reload]. running is false once the node has
// left or stopped.
func (k *keyChanger) change(wanted []key, force, running bool) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	next := wanted
	if !force && k.check(wanted, k.peerKeys()) != nil {
		if running {
			k.syncWithPeers() // a peer may have reloaded a moment ago
		}
		peers := k.peerKeys()
		ids := keyIDs(wanted)
		current := k.ids()
		disjoint := !slices.ContainsFunc(ids, func(id string) bool { return slices.Contains(current, id) })
		replaces := disjoint && len(current)+len(ids) <= wire.MaxKeys
		if replaces || slices.Equal(ids, keyIDs(k.wanted)) {
			next = k.towards(wanted, peers)
		} else if err := k.check(wanted, peers); err != nil {
			return err
		}
	}
	return field("secretKeyFiles", k.use(next, wanted))
}

// towards returns the keys that come closest to the wanted ones without cutting off a peer.
func (k *keyring) towards(wanted []key, peers map[string][]string) []key {
	current := *k.keys.Load()
	for _, next := range [][]key{wanted, union(wanted, current)} {
		if k.check(next, peers) == nil {
			return next
		}
	}
	return union(current, wanted)
}

// union returns the keys in first, and then the other keys in second.
func union(first, second []key) []key {
	ids := keyIDs(first)
	return slices.Concat(first,
		slices.DeleteFunc(slices.Clone(second), func(k key) bool { return slices.Contains(ids, k.id()) }))
}

// advance takes the next step of a change of keys, if the peers are ready for it.
func (k *keyChanger) advance() {
	if !k.mu.TryLock() { // a reload may hold the lock for seconds, while it asks the peers
		return
	}
	defer k.mu.Unlock()
	if k.wanted == nil {
		return
	}
	if err := k.use(k.towards(k.wanted, k.peerKeys()), k.wanted); err != nil {
		k.log.Error("cannot change the gossip keys", zap.Error(err))
	}
}

var keyQueryGuard = guard.At("gossip question for keys")

// syncWithPeers exchanges all facts with each live peer. If a peer does not respond within the stream timeout, its
// earlier facts stay in use.
func (k *keyChanger) syncWithPeers() {
	if k.endpoint.members.Load() == nil {
		return
	}
	var work sync.WaitGroup
	for _, address := range k.endpoint.Peers().Alive {
		keyQueryGuard.GoIn(&work, func() { _ = k.endpoint.Join(address) })
	}
	work.Wait()
}

// peerKeys returns the IDs of the keys of each live peer that was not removed, as far as they are
// known.
func (k *keyChanger) peerKeys() map[string][]string {
	k.known.mu.Lock()
	defer k.known.mu.Unlock()
	keys := map[string][]string{}
	for _, p := range k.known.peerTable.living() {
		if facts, _ := k.known.nodeInfo(p.name); !k.known.removed(p.name) {
			keys[p.name] = facts.GetKeyIds()
		}
	}
	return keys
}

// use installs keys, and publishes their IDs. If they are not yet the wanted ones, advance
// continues the change later. The caller holds mu.
func (k *keyChanger) use(keys, wanted []key) error {
	before := k.ids()
	after := keyIDs(keys)
	changed := !slices.Equal(before, after)
	if changed {
		if err := k.rotate(keys); err != nil {
			return err
		}
	}
	k.wanted = wanted
	if slices.Equal(after, keyIDs(wanted)) {
		k.wanted = nil
	}
	if !changed {
		return nil
	}
	k.known.mu.Lock()
	k.known.own.keyIDs = after
	k.known.own.describe(true)
	k.known.mu.Unlock()
	k.log.Info("gossip keys changed",
		zap.Strings("before", before), zap.Strings("keys", after), zap.Bool("waits-for-peers", k.wanted != nil))
	return nil
}
