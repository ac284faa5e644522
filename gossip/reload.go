package gossip

import (
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// Reload applies the peers, networks and keys of c; the key files are read again. A
// change of anything else needs a new mesh, and is refused with the field's name. A
// change of keys that would cut off a live peer is refused, too, unless force is
// set. With an error, nothing has changed.
func (m *Mesh) Reload(c Config, force bool) error {
	if err := c.Validate(); err != nil {
		return err
	}
	m.starting.Lock()
	defer m.starting.Unlock()
	if fixed := m.config.fixed(c, m.name); len(fixed) > 0 {
		return fmt.Errorf("gossip: a change of %s needs a restart", strings.Join(fixed, ", "))
	}
	if address := m.Addr(); address.IsValid() {
		if err := transport.NewAllowList(c.prefixes()).Check(address); err != nil {
			return err
		}
	}
	keys, err := loadKeys(c.SecretKeyFiles)
	if err != nil {
		return err
	}
	if err := m.keys.check(keys, peerKeys(m)); err != nil && !force {
		return err
	}
	if err := m.rotate(keys); err != nil {
		return fmt.Errorf("secretKeyFiles: %w", err)
	}
	m.allowed.Set(c.prefixes())
	m.config = c
	m.search.Seek(c.seeds())
	return nil
}

// fixed names the fields that next would change and a reload cannot. name is the
// node's, by configuration or by default.
func (c Config) fixed(next Config, name string) []string {
	var fields []string
	for field, differs := range map[string]bool{
		"bindAddress":      next.BindAddress != c.BindAddress,
		"advertiseAddress": next.AdvertiseAddress != c.AdvertiseAddress,
		"nodeName":         next.NodeName != c.NodeName && next.NodeName != name,
		"label":            next.label() != c.label(),
	} {
		if differs {
			fields = append(fields, field)
		}
	}
	slices.Sort(fields)
	return fields
}

// peerKeys returns the IDs of the keys of each live peer, as far as they are known.
func peerKeys(m *Mesh) map[string][]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys := map[string][]string{}
	for _, p := range m.known.peerTable.living() {
		facts, _ := m.known.nodeInfo(p.name)
		keys[p.name] = facts.GetKeyIds()
	}
	return keys
}

// rotate changes the keys, and publishes which they are.
func (m *Mesh) rotate(keys []key) error {
	before := m.keys.ids()
	if err := m.keys.rotate(keys); err != nil {
		return err
	}
	after := m.keys.ids()
	if slices.Equal(before, after) {
		return nil
	}
	m.mu.Lock()
	m.known.own.keyIDs = after
	m.known.own.describe(true)
	m.mu.Unlock()
	m.log.Info("gossip keys changed", zap.Strings("before", before), zap.Strings("keys", after))
	return nil
}
