package enforce

import (
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/proxy/admission"
)

// removedClient is a client that a reload has removed. An operator may revoke it afterwards.
type removedClient struct {
	record  revocable.Record // its credentials at that time
	renamed bool             // that reload gave all of them to one other client
}

// rememberRemoved keeps the clients that the next access rules no longer have. The caller holds the lock on decisions.
func (e *Enforcer) rememberRemoved(next *admission.Access) {
	maps.DeleteFunc(e.removed, func(name string, _ removedClient) bool { return next.Clients[name] != nil })
	current := e.o.Access.Load()
	if current == nil {
		return
	}
	var owners credentialOwners
	for name := range current.Clients {
		if next.Clients[name] != nil {
			continue
		}
		if owners == nil {
			owners = ownersIn(next)
		}
		record := current.Directory.Record(name, "")
		e.removed[name] = removedClient{record: record, renamed: owners.oneHasAll(record)}
	}
}

// split returns the record for the client's revocation, and the credentials that it omits, because they now
// belong to other clients. A client that was only renamed keeps all its credentials.
func (c removedClient) split(a *admission.Access) (own revocable.Record, omitted credentialOwners) {
	if c.record == "" || c.renamed {
		return c.record, nil
	}
	owners := ownersIn(a)
	if owners.oneHasAll(c.record) {
		return c.record, nil
	}
	omitted = credentialOwners{}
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
	_, omitted := e.removed[name].split(e.o.Access.Load())
	recorded := e.o.Store.RecordOf(name).Entries()
	maps.DeleteFunc(omitted, func(entry revocable.Entry, _ string) bool { return slices.Contains(recorded, entry) })
	return omitted
}

// credentialOwners has the client that matches each credential individually.
type credentialOwners map[revocable.Entry]string

func ownersIn(a *admission.Access) credentialOwners {
	owners := credentialOwners{}
	for name := range a.Clients {
		for _, entry := range a.Directory.Record(name, "").Entries() {
			owners[entry] = name
		}
	}
	return owners
}

// oneHasAll reports whether all credentials of a record belong to the same client.
func (o credentialOwners) oneHasAll(record revocable.Record) bool {
	var clients []string
	for _, entry := range record.Entries() {
		clients = append(clients, o[entry])
	}
	clients = slices.Compact(clients)
	return len(clients) == 1 && clients[0] != ""
}
