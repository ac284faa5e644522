package configdiff

import (
	"math"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// entryKinds has the word for one entry of each list.
var entryKinds = map[string]string{
	"clusters": "cluster", "credentials": "credential", "policies": "policy",
	"issuers": "issuer", "clients": "client", "listeners": "listener",
}

// Effects describes the changes to permissions, access and stored recordings between two configurations. Unlike
// [Plan.Effects], which is logged, it shortens no list of clients or approvers.
func Effects(old, next *config.Configuration) admin.Preview { return effects(math.MaxInt, old, next) }

// effects is [Effects] with a limit for the names in one line.
func effects(most int, old, next *config.Configuration) admin.Preview {
	return admin.Preview{
		Permissions: permissionChanges(most, old, next),
		Recordings:  earlierRecordings(old, next),
		Access:      accessEdits(most, old, next),
	}
}

// accessEdits names each changed field that can change access, unless [permissionChanges] says what the change does.
// Entries with the same change share a line, which names at most the given number of them.
func accessEdits(most int, old, next *config.Configuration) (lines []string) {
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
		lines = append(lines, accessLine(most, c.section, entries[c], c.what))
	}
	if moved := movedClients(old, next); len(moved) > 0 {
		lines = append(lines, accessLine(most, "clients", moved, "order in the file"))
	}
	if yielding := yieldingClients(old, next); len(yielding) > 0 {
		lines = append(lines, accessLine(most, "clients", yielding, "a group may apply instead"))
	}
	return lines
}

func accessLine(most int, section string, names []string, what string) string {
	kind := section
	if len(names) == 1 {
		kind = entryKinds[section]
	}
	return kind + " " + message.ListFirst(most, names) + " (" + what + ")"
}

// describedByRights returns a function that reports whether [permissionChanges] has a sentence about an edit.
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

// yieldingClients returns the clients that no longer apply at a cluster, although their callers may also match a
// group. Such a caller gets the group's permissions, which may be wider. Only the authentication methods are
// compared, because a comparison of all matches would take quadratic time.
func yieldingClients(old, next *config.Configuration) (names []string) {
	groups := groupsByMethod(next)
	after := byName(next.Clients, clientName)
	for i := range old.Clients {
		c := &old.Clients[i]
		mayMatchGroup := func(m identify.Match) bool {
			return slices.ContainsFunc(groups[m.Method()], func(group string) bool { return group != c.Name })
		}
		if givesUpCluster(c, after[c.Name]) && slices.ContainsFunc(c.Match, mayMatchGroup) {
			names = append(names, c.Name)
		}
	}
	return names
}

// givesUpCluster reports whether a client stops applying at a cluster for which it had a grant. after is nil if the
// client was removed.
func givesUpCluster(before, after *config.Client) bool {
	if after == nil {
		return len(before.Grants) > 0
	}
	return after.FallThrough && slices.ContainsFunc(before.Grants, func(had config.Grant) bool {
		return !slices.ContainsFunc(after.Grants, func(g config.Grant) bool { return g.Cluster == had.Cluster })
	})
}

// groupsByMethod returns the names of the clients that have a grant, and that many people match.
func groupsByMethod(cfg *config.Configuration) map[identify.Method][]string {
	groups := make(map[identify.Method][]string)
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		for j := range c.Match {
			if m := &c.Match[j]; len(c.Grants) > 0 && (c.People != nil || len(m.Groups()) > 0) {
				groups[m.Method()] = append(groups[m.Method()], c.Name)
			}
		}
	}
	return groups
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
