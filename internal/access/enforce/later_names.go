package enforce

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// A start has no previous configuration to compare with. So the record of a revoked client has hashes of its matches,
// and a client that has no other matches is refused under the revoked name. A client that has others too may be the
// renamed one, or one that many others have used all along, so only those who meet a recorded match are refused.

// matchIndex has the hashes of the matches of one configuration.
type matchIndex struct {
	byClient map[string][]string
	byHash   map[string]identify.ClientMatch
}

// hasPeople counts as a further match of a client with people. So a revoked client that was one user is not found in
// a group that replaces it, as in [clientChanges.newNames].
const hasPeople = "people"

func indexMatches(cfg *config.Configuration) *matchIndex {
	index := &matchIndex{make(map[string][]string, len(cfg.Clients)), make(map[string]identify.ClientMatch, len(cfg.Clients))}
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for n, m := range c.Match {
			hash := keyOf(m, cfg.Issuers).hash()
			index.byClient[c.Name] = append(index.byClient[c.Name], hash)
			index.byHash[hash] = identify.ClientMatch{Match: m, Client: c.Name, Index: n}
		}
		if c.People != nil {
			index.byClient[c.Name] = append(index.byClient[c.Name], hasPeople)
		}
	}
	return index
}

// hash is stored in records, so it must not change.
func (k matchKey) hash() string {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", []string{
		k.uid, k.user, k.group, k.token, k.certificate.CommonName, k.certificate.Organization,
		k.issuer, k.audience, k.claims, k.patterns,
	}))
	return fmt.Sprintf("%x", sum[:6])
}

func (index *matchIndex) has(client string) bool { return index.byClient[client] != nil }

// record adds the hashes of a client's matches to its record, unless the record's entries stand for all of them.
func (index *matchIndex) record(d *identify.Directory, client string, record revocable.Record) revocable.Record {
	individuals := slices.DeleteFunc(d.Record(client, "").Entries(), revocable.IsLearned)
	if len(individuals) >= len(index.byClient[client]) {
		return record
	}
	return revocable.WithMatches(record, index.byClient[client])
}

// successors returns the configured clients that a revoked client has been renamed to, and its matches that have moved
// to other clients. A client that also has other matches is no later name, unless it was recognised before it got them.
func (index *matchIndex) successors(r decision.Revocation) (names []string, moved []identify.ClientMatch) {
	recorded := revocable.Matches(r.Covers)
	if len(recorded) == 0 || revocable.IsSettled(r.Covers) {
		return nil, nil
	}
	recognised := r.Covers.Clients("", index.has)
	isNew := func(hash string) bool { return !slices.Contains(recorded, hash) }
	for _, hash := range recorded {
		m, found := index.byHash[hash]
		if !found || slices.Contains(names, m.Client) {
			continue
		}
		hashes := index.byClient[m.Client]
		switch {
		case slices.Contains(recognised, m.Client):
			names = append(names, m.Client)
		case index.has(r.Client), isNew(hasPeople) && slices.Contains(hashes, hasPeople):
			// The revoked client still exists, or a group has replaced it.
		case slices.ContainsFunc(hashes, isNew):
			moved = append(moved, m)
		default:
			names = append(names, m.Client)
		}
	}
	return names, moved
}

// follow returns a client's record with its present names and matches. It settles the record once the client is
// deleted from this host, or revoked under its new names, so that a client that gets those matches later is served.
// ends has the end of each revocation.
func (index *matchIndex) follow(d *identify.Directory, r decision.Revocation, ends map[string]time.Time) revocable.Record {
	record := r.Covers
	if index.has(r.Client) {
		return index.record(d, r.Client, record)
	}
	if len(revocable.Matches(record)) == 0 {
		return record
	}
	names, moved := index.successors(r)
	owners := slices.Clone(names)
	for _, m := range moved {
		owners = append(owners, m.Client)
	}
	if len(owners) == 0 && r.Local.Merge(revocable.Configured) != r.Local { // this host may not have been updated yet
		return record
	}
	if !slices.ContainsFunc(owners, func(name string) bool {
		until, revoked := ends[name]
		return !revoked || decision.Shortens(until, r.Until)
	}) {
		return revocable.Settled(record)
	}
	for _, name := range names {
		record = revocable.WithMatches(record.WithClient(name), index.byClient[name])
	}
	return record
}

// successors returns the values of [accesscontrol.Revocations.Renamed] and [accesscontrol.Revocations.Moved]. The caller
// holds the lock on decisions.
func (e *Enforcer) successors(revoked []decision.Revocation) (renamed map[string][]string, moved map[string][]identify.ClientMatch) {
	renamed = make(map[string][]string)
	moved = make(map[string][]identify.ClientMatch)
	for _, r := range revoked {
		if revocable.Name(r.Client).Kind() != revocable.Client {
			continue
		}
		names, matches := e.matches().successors(r)
		for _, name := range names {
			renamed[name] = append(renamed[name], r.Client)
		}
		if len(matches) > 0 {
			moved[r.Client] = matches
		}
	}
	return renamed, moved
}
