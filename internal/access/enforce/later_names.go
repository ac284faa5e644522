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
// and a client that has no other matches is refused under the revoked name.

// matchIndex has the hashes of the matches of one configuration.
type matchIndex struct {
	byClient map[string][]string
	owners   map[string]string // the client's name, by hash
}

// hasPeople counts as a further match of a client with people. So a revoked client that was one user is not found in
// a group that replaces it, as in [clientChanges.newNames].
const hasPeople = "people"

func indexMatches(cfg *config.Configuration) *matchIndex {
	index := &matchIndex{make(map[string][]string, len(cfg.Clients)), make(map[string]string, len(cfg.Clients))}
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for _, m := range c.Match {
			hash := keyOf(m, cfg.Issuers).hash()
			index.byClient[c.Name] = append(index.byClient[c.Name], hash)
			index.owners[hash] = c.Name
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

// laterNames returns the configured clients that a revoked client has been renamed to. A client that also has other
// matches is somebody else, unless it was recognised before it got them.
func (index *matchIndex) laterNames(r decision.Revocation) (names []string) {
	recorded := revocable.Matches(r.Covers)
	if len(recorded) == 0 || revocable.IsSettled(r.Covers) {
		return nil
	}
	recognised := r.Covers.Clients("", index.has)
	isNew := func(hash string) bool { return !slices.Contains(recorded, hash) }
	for _, hash := range recorded {
		owner := index.owners[hash]
		if owner == "" || slices.Contains(names, owner) {
			continue
		}
		hasOnlyThese := !index.has(r.Client) && !slices.ContainsFunc(index.byClient[owner], isNew)
		if hasOnlyThese || slices.Contains(recognised, owner) {
			names = append(names, owner)
		}
	}
	return names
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
	names := index.laterNames(r)
	if len(names) == 0 && r.Local.Merge(revocable.Configured) != r.Local { // this host may not have been updated yet
		return record
	}
	if !slices.ContainsFunc(names, func(name string) bool {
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

// renamed returns the value of [accesscontrol.Revocations.Renamed]. The caller holds the lock on decisions.
func (e *Enforcer) renamed(revoked []decision.Revocation) map[string][]string {
	earlier := make(map[string][]string)
	for _, r := range revoked {
		if revocable.Name(r.Client).Kind() == revocable.Client {
			for _, name := range e.matches().laterNames(r) {
				earlier[name] = append(earlier[name], r.Client)
			}
		}
	}
	return earlier
}
