package configdiff

import (
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// entryKinds has the word for one entry of each list.
var entryKinds = map[string]string{
	"clusters": "cluster", "credentials": "credential", "policies": "policy",
	"issuers": "issuer", "clients": "client", "listeners": "listener",
}

// Effects describes the changes to permissions, access and stored recordings between two configurations.
func Effects(old, next *config.Configuration) []string {
	return slices.Concat(Rights(old, next), accessEdits(old, next))
}

// accessEdits names each changed field that can change access, unless [Rights] says what the change does.
// Entries with the same change share a line.
func accessEdits(old, next *config.Configuration) (lines []string) {
	type change struct{ section, what string }
	entries := make(map[change][]string)
	var order []change
	described := describedByRights(old, next)
	for _, e := range editsOf(old, next) {
		if !classes[e.path].access || described(e) {
			continue
		}
		c := change{e.section(), e.what}
		if entries[c] == nil {
			order = append(order, c)
		}
		entries[c] = append(entries[c], e.entry)
	}
	for _, c := range order {
		lines = append(lines, accessLine(c.section, entries[c], c.what))
	}
	if moved := movedClients(old, next); len(moved) > 0 {
		lines = append(lines, accessLine("clients", moved, "order in the file"))
	}
	return lines
}

func accessLine(section string, names []string, what string) string {
	kind := section
	if len(names) == 1 {
		kind = entryKinds[section]
	}
	return AboutAccess + kind + " " + message.List(names) + " (" + what + ")"
}

// describedByRights returns a function that reports whether [Rights] has a sentence about an edit.
func describedByRights(old, next *config.Configuration) func(edit) bool {
	of := newComparison(old, next)
	before := byName(old.Clients, clientName)
	after := byName(next.Clients, clientName)
	changedClients := make(map[string]bool)
	for _, c := range slices.Concat(old.Clients, next.Clients) {
		changedClients[c.Name] = len(of.client(before[c.Name], after[c.Name])) > 0
	}
	return func(e edit) bool {
		switch e.path {
		case "clients[].name", "clients[].fallThrough", "clients[].allowImpersonation":
			return changedClients[e.entry]
		case "clients[].grants":
			return changedClients[e.entry] && !changesCredential(before[e.entry], after[e.entry])
		case "policies[].rules":
			return len(of.known[[2]string{e.entry, e.entry}]) > 0
		}
		return false
	}
}

// changesCredential reports whether one of a client's grants has got another credential. Only the cluster
// knows whom that one may impersonate.
func changesCredential(before, after *config.Client) bool {
	had := byName(before.Grants, grantKey)
	return slices.ContainsFunc(after.Grants, func(g config.Grant) bool {
		previous := had[grantKey(&g)]
		return previous != nil && previous.Credential != g.Credential
	})
}

// movedClients returns the clients whose position among the clients of both configurations differs. The
// order matters, because the first of several matching clients applies.
func movedClients(old, next *config.Configuration) (moved []string) {
	before := commonNames(old.Clients, next.Clients)
	for i, name := range commonNames(next.Clients, old.Clients) {
		if name != before[i] {
			moved = append(moved, name)
		}
	}
	return moved
}

// commonNames returns the names of those clients that are also among others, in order.
func commonNames(clients, others []config.Client) (names []string) {
	remaining := byName(others, clientName)
	for i := range clients {
		if name := clients[i].Name; remaining[name] != nil {
			names = append(names, name)
			delete(remaining, name)
		}
	}
	return names
}

func clientName(c *config.Client) string { return c.Name }
