package gossip

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/memberlist"
)

// keyring holds the keys in use, and changes them while packets are encrypted. Only
// one change may run at a time.
type keyring struct {
	ring *memberlist.Keyring
	keys atomic.Pointer[[]key] // the first key encrypts
}

func newKeyring(files []string) (*keyring, error) {
	keys, err := loadKeys(files)
	if err != nil {
		return nil, err
	}
	ring, err := memberlist.NewKeyring(rawKeys(keys), keys[0].raw())
	if err != nil {
		return nil, fmt.Errorf("secretKeyFiles: %w", err)
	}
	k := &keyring{ring: ring}
	k.keys.Store(&keys)
	return k, nil
}

// ids returns the IDs of the keys. The first key is the one that encrypts.
func (k *keyring) ids() []string { return keyIDs(*k.keys.Load()) }

// check returns an error if next would encrypt with a key that a peer lacks, or would drop the key
// that a peer encrypts with. peers has the key IDs of each live peer; a peer's list is empty if
// they are not known.
func (k *keyring) check(next []key, peers map[string][]string) error {
	ids := keyIDs(next)
	current := k.ids()
	if slices.Equal(ids, current) {
		return nil
	}
	var lack, use []string
	for name, theirs := range peers {
		if ids[0] != current[0] && !slices.Contains(theirs, ids[0]) {
			lack = append(lack, name)
		}
		if len(theirs) > 0 && !slices.Contains(ids, theirs[0]) {
			use = append(use, name)
		}
	}
	slices.Sort(lack)
	slices.Sort(use)
	var problems []error
	if len(lack) > 0 {
		problems = append(problems, fmt.Errorf("secretKeyFiles: key %s cannot become the first one, because it would cut off peers that do not have it: %s; add it there as the last one and reload them first",
			ids[0], strings.Join(lack, ", ")))
	}
	if len(use) > 0 {
		problems = append(problems, fmt.Errorf("secretKeyFiles: cannot remove a key that peers still encrypt with: %s; make %s the first one there and reload them first",
			strings.Join(use, ", "), ids[0]))
	}
	return errors.Join(problems...)
}

// rotate replaces the keys. It adds the new ones, switches to the first, and then removes the
// others.
func (k *keyring) rotate(next []key) error {
	for _, one := range next {
		if err := k.ring.AddKey(one.raw()); err != nil {
			return err
		}
	}
	if err := k.ring.UseKey(next[0].raw()); err != nil {
		return err
	}
	if err := k.remove(next); err != nil {
		return err
	}
	k.keys.Store(&next)
	return nil
}

// remove removes the keys that are not in keep, which must include the primary key.
// Keyring.RemoveKey shifts the later keys within an array that other goroutines may be reading
// (memberlist v0.7.0), so only the last key can be removed safely. To remove another key, the keys
// after it are removed and added again. They are missing for about a microsecond.
func (k *keyring) remove(keep []key) error {
	kept := func(raw []byte) bool {
		return slices.ContainsFunc(keep, func(k key) bool { return slices.Equal(k.raw(), raw) })
	}
	ring := slices.Clone(k.ring.GetKeys())
	first := slices.IndexFunc(ring, func(raw []byte) bool { return !kept(raw) })
	if first < 0 {
		return nil
	}
	for _, raw := range slices.Backward(ring[first:]) {
		if err := k.ring.RemoveKey(raw); err != nil {
			return err
		}
	}
	for _, raw := range ring[first:] {
		if kept(raw) {
			if err := k.ring.AddKey(raw); err != nil {
				return err
			}
		}
	}
	return nil
}
