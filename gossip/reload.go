package gossip

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// Reload applies the peers, networks and keys of c, and reads the key files again. Any other change
// needs a new mesh, and is refused with the field's name. A change of keys that would cut off a
// live peer is also refused, unless force is set. If all keys are replaced at once, the node
// instead keeps the old keys for as long as a live peer needs them. After an error, nothing has
// changed.
func (m *Mesh) Reload(c Config, force bool) error {
	if err := c.Validate(); err != nil {
		return err
	}
	m.life.mu.Lock()
	defer m.life.mu.Unlock()
	if fixed := m.life.config.fixed(c, m.name); len(fixed) > 0 {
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
	if err := m.keys.change(keys, force, !m.life.left && !m.life.stopped); err != nil {
		return err
	}
	m.endpoint.allowed.Set(c.prefixes())
	m.life.config = c
	m.expected.configure(c)
	m.expected.search.Seek(c.seeds())
	return nil
}

// fixed returns the names of the fields that differ in next, but that a reload cannot change. name
// is the node's current name, whether configured or the default.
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
