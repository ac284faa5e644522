package enforce

import (
	"maps"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// removedClient is a client that a reload has removed. An operator may revoke it afterwards.
type removedClient struct {
	record  revocable.Record // its credentials at that time
	matches []matchKey
	renamed bool // that reload gave all its matches to one other client
}

// rememberRemoved keeps the clients that the next configuration no longer has. The caller holds the lock on decisions.
func (e *Enforcer) rememberRemoved(cfg *config.Configuration, next *accesscontrol.Access) {
	maps.DeleteFunc(e.removed, func(name string, _ removedClient) bool { return next.Clients[name] != nil })
	if e.config == nil {
		return
	}
	owners := sync.OnceValue(func() matchOwners { return ownersOfMatches(cfg) })
	for i := range e.config.Clients {
		c := &e.config.Clients[i]
		if next.Clients[c.Name] != nil {
			continue
		}
		d := e.o.Access.Load().Directory
		removed := removedClient{record: e.matches().record(d, c.Name, d.Record(c.Name, ""))}
		for _, m := range c.Match {
			removed.matches = append(removed.matches, keyOf(m, e.config.Issuers))
		}
		removed.renamed = owners().oneHasAll(removed.matches)
		e.removed[c.Name] = removed
	}
}

// splitRemoved returns the record for the revocation of a removed client, and the credentials that it omits, each
// with the client that matches it now. A client that was only renamed keeps all its credentials. The caller holds the
// lock on decisions.
func (e *Enforcer) splitRemoved(name string) (own revocable.Record, omitted map[revocable.Entry]string) {
	c := e.removed[name]
	if c.record == "" || c.renamed || ownersOfMatches(e.config).oneHasAll(c.matches) {
		return c.record, nil
	}
	owners := ownersOfCredentials(e.o.Access.Load())
	omitted = make(map[revocable.Entry]string)
	for _, entry := range c.record.Entries() {
		if owner := owners[entry]; owner != "" {
			omitted[entry] = owner
		} else {
			own = own.With(entry)
		}
	}
	return own.Completed(), omitted
}

// Omitted returns the former credentials of a removed client that its revocation has not recorded, each with the
// client that has it now. The caller holds the lock on decisions.
func (e *Enforcer) Omitted(name string) map[revocable.Entry]string {
	_, omitted := e.splitRemoved(name)
	recorded := e.o.Store.RecordOf(name).Entries()
	maps.DeleteFunc(omitted, func(entry revocable.Entry, _ string) bool { return slices.Contains(recorded, entry) })
	return omitted
}

// ownersOfCredentials returns the client that matches each credential individually.
func ownersOfCredentials(a *accesscontrol.Access) map[revocable.Entry]string {
	owners := make(map[revocable.Entry]string)
	for name := range a.Clients {
		for _, entry := range a.Directory.Record(name, "").Entries() {
			owners[entry] = name
		}
	}
	return owners
}

// matchOwners has the client of each match of a configuration.
type matchOwners map[matchKey]string

func ownersOfMatches(cfg *config.Configuration) matchOwners {
	owners := matchOwners{}
	for i := range cfg.Clients {
		for _, m := range cfg.Clients[i].Match {
			owners[keyOf(m, cfg.Issuers)] = cfg.Clients[i].Name
		}
	}
	return owners
}

func (o matchOwners) oneHasAll(matches []matchKey) bool {
	var clients []string
	for _, m := range matches {
		clients = append(clients, o[m])
	}
	clients = slices.Compact(clients)
	return len(clients) == 1 && clients[0] != ""
}
