package decision

import (
	"cmp"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// NameRevocations returns the peers' active revocations that lack a name which this host knows, with that name.
// A stored revocation may have only the hash of a client's name, which has no effect on a host without that client.
//
// All other fields are unchanged. So the result outranks only the decision that it was made from, and never a
// later lift. Pass it to [gossip.Mesh.Import].
func (s State) NameRevocations(peers []gossip.Decision, k *Known, now time.Time) (named []gossip.Decision) {
	var revoked map[string]string // by ID; it includes removed clients
	for _, i := range peers {
		if i.Kind != gossip.Revoke || i.Name != "" || !holds(i, now) {
			continue
		}
		if revoked == nil {
			revoked = make(map[string]string, len(s.Revoked))
			for _, r := range s.Revoked {
				revoked[gossip.ClientID(r.Client)] = r.Client
			}
		}
		if i.Name = cmp.Or(revoked[i.Target], k.Clients[i.Target]); i.Name != "" {
			named = append(named, i)
		}
	}
	return named
}
