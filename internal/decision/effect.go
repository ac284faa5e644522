package decision

import "github.com/kuberelay/kuberelay/gossip"

// Target is what a drain or a revocation is about, by this host's names. One of its fields is
// set.
type Target struct {
	Upstream Upstream
	Client   string // or CLIENT/PERSON, or a credential
}

// Effect is what a drain or a revocation has done on this host.
type Effect struct {
	Ended int  // requests and streams that were ended, or moved to another upstream
	Open  int  // requests and streams that stay at a drained upstream until they end
	Used  bool // the client was recently active, or the drained upstream still gets requests

	Similar string // a caller who is still served, and may be who was meant: see [admin.Revoked]

	OtherAccount string // see [admin.HostEffect]
}

// Target returns what a change is about.
func (c Change) Target() Target { return Target{Upstream{c.Cluster, c.Upstream}, c.Client} }

// Targets returns what a drain or a revocation is about; nothing if that is not configured.
func (k *Known) Targets(i gossip.Decision) (all []Target) {
	if i.Kind == gossip.Revoke {
		if client, configured := k.client(i); configured {
			all = append(all, Target{Client: client})
		}
		return all
	}
	for _, u := range k.Upstreams[i.Target] {
		all = append(all, Target{Upstream: u})
	}
	return all
}

// client returns whom a revocation is about.
func (k *Known) client(i gossip.Decision) (name string, configured bool) {
	if i.Name != "" && gossip.ClientID(i.Name) == i.Target {
		return i.Name, true
	}
	name, configured = k.Clients[i.Target]
	return name, configured
}
