package identify

import (
	"crypto/sha256"
	"hash/maphash"
	"sync/atomic"
)

// unrevokedSlots is how many identities a [RevokedPeople] remembers. Each has one slot, which another may take.
const unrevokedSlots = 1 << 14

type unrevokedCache [unrevokedSlots]atomic.Pointer[identityKey]

var unrevokedSeed = maphash.MakeSeed()

// identityKey has all that an identity's revocations depend on, besides the directory and the revoked names. It
// keeps no credential in memory.
type identityKey struct {
	client      string
	token       digest
	certificate digest // of its signature
	ownIssuer   bool   // the certificate is trusted directly
	hasUID      bool
	uid         uint32
	memberSince int64 // changes with the Unix user's name and groups
}

// keyOf returns false for the rare identity that a key cannot describe.
func (d *Directory) keyOf(i *Identity) (key identityKey, ok bool) {
	key.client = i.Client
	for _, c := range i.credentials {
		token := key.token
		switch c := c.(type) {
		case *tokenEntry:
			key.token = c.sum
		case *idToken:
			key.token = c.sum
		case *certificate:
			if len(c.leaf.Signature) == 0 {
				return key, false
			}
			key.certificate = sha256.Sum256(c.leaf.Signature)
			key.ownIssuer = c.issuer == c.leaf
		}
		uid, isUID := uidIn(c)
		twoTokens := token != (digest{}) && token != key.token
		twoUIDs := isUID && key.hasUID && uid != key.uid
		if twoTokens || twoUIDs {
			return key, false
		}
		if isUID {
			m, _ := d.system.members.last(uid)
			key.hasUID = true
			key.uid = uid
			key.memberSince = m.since.UnixNano()
		}
	}
	return key, true
}

// Refuses returns the result of isRevoked for an identity. It remembers if that is false, so that further requests
// with the same credentials cost no more than without revocations. isRevoked must depend only on r and its directory.
func (r *RevokedPeople) Refuses(i *Identity, isRevoked func() bool) bool {
	if r == nil {
		return isRevoked()
	}
	key, ok := r.d.keyOf(i)
	if !ok {
		return isRevoked()
	}
	slot := &r.unrevoked()[maphash.Comparable(unrevokedSeed, key)%unrevokedSlots]
	if known := slot.Load(); known != nil && *known == key {
		return false
	}
	if isRevoked() {
		return true
	}
	slot.Store(new(key))
	return false
}
