// Package decision keeps what operators decided: which API servers are drained, which clients are revoked, and
// which access requests were granted. A decision may come from this host or, through gossip, from another one.
// With a state file, decisions survive a restart.
//
// The package only stores and merges decisions. Packages grant and revocation have
// the rules, and package enforce applies the [Change]s.
package decision

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// State is what the state file holds. [Store.Snapshot] returns the current one,
// which must not be modified.
type State struct {
	Version  int          `json:"version"` // 1
	Drained  []Drain      `json:"drained"`
	Revoked  []Revocation `json:"revoked"`
	Recorded time.Time    `json:"recorded"` // when the file was written
	// Host is the name of the host that wrote the file. Any other host ignores the grants in it.
	Host string `json:"host,omitempty"`
	// HostDrained is when an operator took this host out of use; zero: it is in use. Unlike the other
	// decisions, it does not apply to the peers.
	HostDrained time.Time `json:"hostDrained,omitzero"`
	// Mesh holds all decisions that the peers know, in gossip's form.
	Mesh []gossip.Decision `json:"mesh,omitempty"`
	// Pending are this host's decisions that have not been sent to the peers yet, because gossip is off or
	// no peer has been reachable. Each has the Counter and At of the decision that it replaces.
	Pending []gossip.Decision `json:"pending,omitempty"`
	// Over are the IDs of grants that have expired by this host's clock, but that the granting host has not
	// ended yet.
	Over []string `json:"over,omitempty"`
	// Presented lists the credentials with which holders of grants have authenticated at this host.
	Presented []Presented `json:"presented,omitempty"`
	// Peers are the other hosts of the installation, including those that are down.
	Peers []gossip.KnownPeer `json:"peers,omitempty"`
	// Recovered is true if this host has had the decisions of a peer that had not lost its own. It is set only after a
	// [Loss].
	Recovered bool `json:"recovered,omitempty"`
	// Notices are the notifications that the webhook has not accepted yet, as package webhook encodes them.
	Notices json.RawMessage `json:"notices,omitempty"`
}

// Drain takes one API server of a cluster out of use.
type Drain struct {
	Cluster  string    `json:"cluster"`
	Upstream string    `json:"upstream"`
	Since    time.Time `json:"since"`
	Key      string    `json:"key,omitempty"` // its gossip.UpstreamID when it was drained
}

// Revocation withdraws the permissions of one client, or of one person of a client.
type Revocation struct {
	Client string    `json:"client"` // or CLIENT/PERSON, or a credential
	Since  time.Time `json:"since"`
	Until  time.Time `json:"until,omitzero"` // zero: until an operator lifts it
	Reason string    `json:"reason,omitempty"`
	// Covers loses no entry until the revocation ends. A state file may lack it.
	Covers revocable.Record `json:"covers,omitempty"`
	// Local has the words of the record that hold only on this host, such as uids. It is not sent to the peers.
	Local revocable.Record `json:"local,omitempty"`
}

// decision returns the revocation in gossip's form.
func (r Revocation) decision() gossip.Decision {
	return gossip.Decision{
		Kind: gossip.Revoke, Target: gossip.ClientID(r.Client),
		Name: r.Client, On: true, Until: r.Until, Reason: r.Reason, Covers: r.Covers,
	}
}

// Known indexes the currently configured upstreams and clients by their gossip IDs, which are the same on
// all hosts.
type Known struct {
	// Upstreams are by gossip.UpstreamID; several clusters may share a server.
	Upstreams map[string][]Upstream
	// Clients are the names by gossip.ClientID.
	Clients map[string]string
}

// Upstream is an API server of a cluster.
type Upstream struct{ Cluster, ID string }

// key returns an upstream's gossip ID; "" if it is not configured.
func (k *Known) key(u Upstream) string {
	for key, upstreams := range k.Upstreams {
		if slices.Contains(upstreams, u) {
			return key
		}
	}
	return ""
}

// subject is what a decision is about.
type subject struct {
	kind   gossip.DecisionKind
	target string
}

func subjectOf(i gossip.Decision) subject { return subject{i.Kind, i.Target} }

// holds reports whether a decision is in effect.
func holds(i gossip.Decision, now time.Time) bool { return i.On && !i.Expired(now) }

// clone returns a copy that can be edited.
func (s State) clone() State {
	s.Drained = slices.Clone(s.Drained)
	s.Revoked = slices.Clone(s.Revoked)
	s.Pending = slices.Clone(s.Pending)
	s.Over = slices.Clone(s.Over)
	return s
}

func (s State) equal(other State) bool {
	return s.SameDecisions(other) && s.HostDrained.Equal(other.HostDrained) && s.Recovered == other.Recovered &&
		slices.Equal(s.Presented, other.Presented) && bytes.Equal(s.Notices, other.Notices) &&
		slices.EqualFunc(s.Peers, other.Peers, gossip.KnownPeer.Equal)
}

// SameDecisions reports whether two states have the same drains, revocations and grants.
func (s State) SameDecisions(other State) bool {
	return slices.Equal(s.Drained, other.Drained) && slices.Equal(s.Revoked, other.Revoked) &&
		slices.Equal(s.Pending, other.Pending) && slices.Equal(s.Mesh, other.Mesh) && slices.Equal(s.Over, other.Over)
}

// forgetExpired drops expired revocations and grants. An expired pending decision is kept if it replaces a
// decision that the peers know, because they must learn that it has ended.
func (s *State) forgetExpired(now time.Time) {
	s.Revoked = slices.DeleteFunc(s.Revoked, func(r Revocation) bool { return r.expired(now) })
	s.Pending = slices.DeleteFunc(s.Pending, func(p gossip.Decision) bool {
		_, known := s.atPeers(subjectOf(p))
		unsharedGrant := p.Kind == gossip.Grant && !known
		return p.Expired(now) && (p.Counter == 0 || unsharedGrant)
	})
}

func (r Revocation) expired(now time.Time) bool { return !r.Until.IsZero() && !now.Before(r.Until) }

// latest returns the last decision about each subject: a pending one replaces
// what the peers know.
func (s State) latest() map[subject]gossip.Decision {
	all := make(map[subject]gossip.Decision, len(s.Mesh)+len(s.Pending))
	for _, i := range slices.Concat(s.Mesh, s.Pending) {
		all[subjectOf(i)] = i
	}
	return all
}

// Active returns how many decisions are in effect. Only these cannot be evicted to make room for others.
func (s State) Active(now time.Time) (n int) {
	for _, i := range s.latest() {
		if holds(i, now) {
			n++
		}
	}
	return n
}

// follow updates Drained and Revoked to match the latest decisions. A decision
// about something that is not configured here takes effect once it is; a
// withdrawn decision stops at once.
func (s *State) follow(k *Known, now time.Time) {
	latest := s.latest()
	s.followDrains(latest, k, now)
	s.followRevocations(latest, k, now)
}

func (s *State) followDrains(latest map[subject]gossip.Decision, k *Known, now time.Time) {
	var drained []Drain
	have := make(map[Upstream]bool)
	for _, d := range s.Drained {
		key := k.key(d.upstream())
		i, found := latest[subject{gossip.Drain, key}]
		if !found {
			i, found = latest[subject{gossip.Drain, d.Key}]
		}
		if found && !holds(i, now) {
			continue
		}
		if d.Key == "" {
			d.Key = key
		}
		drained = append(drained, d)
		have[d.upstream()] = true
	}
	for _, i := range s.inEffect(gossip.Drain, latest, now) {
		for _, u := range k.Upstreams[i.Target] {
			if !have[u] {
				have[u] = true
				drained = append(drained, Drain{u.Cluster, u.ID, now.UTC(), i.Target})
			}
		}
	}
	s.Drained = drained
}

func (s *State) followRevocations(latest map[subject]gossip.Decision, k *Known, now time.Time) {
	var revoked []Revocation
	have := make(map[string]bool)
	for _, r := range s.Revoked {
		i, found := latest[subject{gossip.Revoke, gossip.ClientID(r.Client)}]
		if r.expired(now) { // the name may have been revoked anew
			r.Covers = ""
			r.Local = ""
		}
		switch {
		case found && !holds(i, now):
			continue
		case found:
			r.Until = i.Until
			r.Reason = i.Reason
		}
		r.Covers = r.Covers.Merge(i.Covers)
		revoked = append(revoked, r)
		have[r.Client] = true
	}
	for _, i := range s.inEffect(gossip.Revoke, latest, now) {
		client, configured := k.client(i)
		if configured && !have[client] {
			have[client] = true
			revoked = append(revoked, Revocation{Client: client, Since: now.UTC(), Until: i.Until, Reason: i.Reason, Covers: i.Covers})
		}
	}
	s.Revoked = revoked
}

// inEffect lists the decisions of a kind that are in effect, oldest first.
func (s *State) inEffect(kind gossip.DecisionKind, latest map[subject]gossip.Decision, now time.Time) []gossip.Decision {
	return slices.DeleteFunc(s.decided(kind, latest), func(i gossip.Decision) bool { return i.Expired(now) })
}

// decided lists the decisions of a kind that were not withdrawn, oldest first.
func (s *State) decided(kind gossip.DecisionKind, latest map[subject]gossip.Decision) (all []gossip.Decision) {
	for _, i := range slices.Concat(s.Mesh, s.Pending) {
		if i.Kind == kind && latest[subjectOf(i)] == i && i.On {
			all = append(all, i)
		}
	}
	return all
}

func (d Drain) upstream() Upstream { return Upstream{d.Cluster, d.Upstream} }
