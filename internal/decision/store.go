package decision

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// ErrNotSaved is the error of a decision that is in effect, but not in the state file.
var ErrNotSaved = errors.New("applied, but not saved: it will be lost on restart")

// Timeout bounds both making a decision and waiting for another decision. It allows for a slow disk.
const Timeout = 10 * time.Second

// Store holds the current [State]. Its methods are safe for concurrent use.
type Store struct {
	path  string // of the state file; "": none
	limit int    // of its size in bytes
	log   *zap.Logger
	stale chan struct{} // cap 1: the file has to be written
	pulse stall.Subject
	beat  *stall.Beat // of a write in progress

	writing sync.Mutex // held while the file is written; taken before mu
	file    stateFile  // guarded by writing
	marks   Marks      // guarded by writing
	backups backups

	mu      sync.Mutex
	state   State // guarded by mu; its slices are never modified
	unsaved bool  // guarded by mu: the file may differ from state
	host    string
}

// Drain takes an upstream out of use, or puts it back. The keys are the
// identities by which the peers know it.
func (s *Store) Drain(cluster, upstream string, on bool, keys ...string) error {
	return s.change(on, func(next *State) {
		target := Upstream{cluster, upstream}
		is := func(d Drain) bool { return d.upstream() == target }
		for _, key := range keys {
			next.queue(gossip.Decision{Kind: gossip.Drain, Target: key, On: on})
		}
		if !on {
			next.Drained = slices.DeleteFunc(next.Drained, is)
			return
		}
		if !slices.ContainsFunc(next.Drained, is) {
			next.Drained = append(next.Drained, Drain{
				cluster, upstream, time.Now().UTC(), slices.Concat(keys, []string{""})[0],
			})
		}
	})
}

// Revoke withdraws the permissions of a client, CLIENT/PERSON or credential until the given time. The zero time
// means until [Store.Unrevoke]. Its access requests end permanently.
func (s *Store) Revoke(client string, until time.Time, reason string) error {
	return s.RevokeAll([]Revocation{{Client: client, Until: until, Reason: reason}})
}

// RevokeAll is [Store.Revoke] for several names, with one write of the state file. It ignores Since.
// A name that is already revoked keeps the entries of its record.
func (s *Store) RevokeAll(all []Revocation) error {
	return s.change(true, func(next *State) {
		for _, r := range all {
			r.Since = time.Now().UTC()
			r.Until = r.Until.Truncate(time.Millisecond).UTC() // the precision that peers have
			earlier := next.revocationOf(r.Client, r.Since)
			r.Covers = r.Covers.Merge(earlier.Covers)
			r.Local = earlier.Local.Merge(r.Local)
			next.Revoked = slices.DeleteFunc(next.Revoked, func(old Revocation) bool { return old.Client == r.Client })
			next.Revoked = append(next.Revoked, r)
			next.queue(r.decision())
			next.endGrants(r.Client)
			s.backups.decided[r.Client] = true
		}
	})
}

// Unrevoke restores a client's permissions.
func (s *Store) Unrevoke(client string) error {
	err := s.change(false, func(next *State) {
		next.Revoked = slices.DeleteFunc(next.Revoked, func(r Revocation) bool { return r.Client == client })
		next.queue(gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID(client), Name: client})
	})
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backups.decided[client] = true
	return nil
}

// QueueUnsent queues for the peers what was decided before gossip was
// configured.
func (s *Store) QueueUnsent() error { return s.change(true, (*State).queueUnsent) }

// change applies edit to a copy of the state, and saves it. A change that restricts access takes effect
// even if it cannot be saved, and is saved later. Any other change is then discarded, because a restart
// would undo it.
func (s *Store) change(restricts bool, edit func(*State)) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.adoptBackup()
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.state.clone()
	edit(&next)
	next.forgetExpired(time.Now())
	if next.equal(s.state) && !s.unsaved {
		return nil
	}
	err := s.write(&next)
	if err == nil || restricts {
		s.state = next
	}
	if s.unsaved = err != nil; s.unsaved {
		s.signal()
	}
	switch {
	case err == nil:
		return nil
	case restricts:
		return fmt.Errorf("%w: stateFile: %w", ErrNotSaved, err)
	}
	return fmt.Errorf("stateFile: %w", err)
}

// Settle stores the decisions that the peers know, and the decisions still to be sent to them. The change
// takes effect at once, and [Store.Run] saves it soon after.
func (s *Store) Settle(peers, pending []gossip.Decision, k *Known) {
	s.changeSoon(func(next *State) {
		next.Mesh = peers
		next.Pending = slices.Clone(pending)
		next.follow(k, time.Now())
		next.endRevoked(s.state.latest(), time.Now())
		next.forgetOver()
	})
}

// RememberPeers replaces [State.Peers], which are saved soon.
func (s *Store) RememberPeers(peers []gossip.KnownPeer) {
	s.changeSoon(func(next *State) { next.Peers = peers })
}

// changeSoon applies edit at once, and has [Store.Run] save the result.
func (s *Store) changeSoon(edit func(next *State)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.state.clone()
	edit(&next)
	next.forgetExpired(time.Now())
	if next.equal(s.state) {
		return
	}
	s.state = next
	s.unsaved = true
	s.signal()
}

func (s *Store) signal() {
	select {
	case s.stale <- struct{}{}:
	default:
	}
}

// HasFile reports whether the decisions are saved in a state file.
func (s *Store) HasFile() bool { return s.path != "" }

// Snapshot is the current state.
func (s *Store) Snapshot() State {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.state
}

// IsDrained reports whether an upstream is drained.
func (s *Store) IsDrained(cluster, upstream string) bool {
	return slices.Contains(s.Drained(cluster), upstream)
}

// Drained lists the drained upstreams of a cluster, also those that it does not
// have at present.
func (s *Store) Drained(cluster string) (upstreams []string) {
	for _, d := range s.Snapshot().Drained {
		if d.Cluster == cluster {
			upstreams = append(upstreams, d.Upstream)
		}
	}
	return upstreams
}

// KeyOf is the identity by which the peers knew an upstream when it was drained;
// "" if it is not drained, or if the state file is older than these identities.
func (s *Store) KeyOf(cluster, upstream string) string {
	for _, d := range s.Snapshot().Drained {
		if d.upstream() == (Upstream{cluster, upstream}) {
			return d.Key
		}
	}
	return ""
}

// Revocations maps each revoked client to the end of its revocation; the zero
// time means until an operator lifts it.
func (s *Store) Revocations() map[string]time.Time {
	revoked := s.Snapshot().Revoked
	return maps.Collect(func(yield func(string, time.Time) bool) {
		for _, r := range revoked {
			if !yield(r.Client, r.Until) {
				return
			}
		}
	})
}

// IsRevoked reports whether a name is revoked, here or on another host.
func (s *Store) IsRevoked(client string) bool {
	_, revoked := s.RevokedUntil(client)
	return revoked
}

// RevokedUntil is like [Store.IsRevoked], and also returns the end of the revocation.
func (s *Store) RevokedUntil(client string) (until time.Time, revoked bool) {
	state := s.Snapshot()
	now := time.Now()
	if i, known := state.latest()[subject{gossip.Revoke, gossip.ClientID(client)}]; known {
		return i.Until, holds(i, now)
	}
	r, found := byClient(state.Revoked)[client]
	return r.Until, found && !r.expired(now)
}

// Log logs the active drains and revocations, as a reminder at startup.
func (s *Store) Log() {
	state := s.Snapshot()
	if !state.HostDrained.IsZero() {
		s.log.Warn("this host is drained; kuberelay hosts undrain lets it be used again", zap.Time("since", state.HostDrained))
	}
	for _, r := range state.Revoked {
		fields := []zap.Field{zap.String("client", r.Client), zap.Time("since", r.Since), zap.String("reason", r.Reason)}
		if !r.Until.IsZero() {
			fields = append(fields, zap.Time("until", r.Until))
		}
		s.log.Warn("the client is revoked", fields...)
	}
	for _, d := range state.Drained {
		s.log.Warn("the API server is drained",
			zap.String("cluster", d.Cluster), zap.String("upstream", d.Upstream), zap.Time("since", d.Since))
	}
}
