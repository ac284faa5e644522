package setup

import (
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/kubecred"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
)

// User is one grant of a client that matches exactly one Unix user.
type User struct {
	Name string
	config.Grant
	// File is the path of the credential that [AddUser] has stored; "" for any other credential.
	File string
	// Stored is that credential; nil if there is none, or if it cannot be read.
	Stored *kubecred.Credential
}

// Users returns the grants of a configuration's Unix users. A user without any has one empty grant.
func Users(cfg *config.Configuration) (all []User) {
	for i := range cfg.Clients {
		all = append(all, grantsOf(cfg, &cfg.Clients[i])...)
	}
	return all
}

func grantsOf(cfg *config.Configuration, c *config.Client) (all []User) {
	name := unixUserOf(c)
	if name == "" {
		return nil
	}
	if len(c.Grants) == 0 {
		return []User{{Name: name}}
	}
	for _, g := range c.Grants {
		u := User{Name: name, Grant: g, File: storedFile(cfg, g.Credential)}
		if u.File != "" {
			u.Stored = kubecred.Load(u.File)
		}
		all = append(all, u)
	}
	return all
}

// storedFile returns the path of a credential that [AddUser] has stored; "" for any other.
func storedFile(cfg *config.Configuration, credential string) string {
	if c := credentialOf(cfg, credential); c != nil && c.Kubeconfig != nil && usercred.IsFile(c.Kubeconfig.Path) {
		return c.Kubeconfig.Path
	}
	return ""
}

// unixUserOf returns the Unix user that a client matches, or "" unless there is exactly one.
func unixUserOf(c *config.Client) (name string) {
	for _, m := range c.Match {
		switch {
		case c.People != nil, m.UnixGroup != "", m.UnixUser != "" && name != "":
			return ""
		case m.UnixUser != "":
			name = m.UnixUser
		}
	}
	return name
}

// findUser returns the index of a Unix user's client, or -1. name is the user's or the client's name.
func findUser(cfg *config.Configuration, name string) int {
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return unixUserOf(&c) == name })
	if i >= 0 && name != "" {
		return i
	}
	return slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == name && unixUserOf(&c) != "" })
}

// anyGrant reports whether a configuration has a grant that matches.
func anyGrant(cfg *config.Configuration, matches func(config.Grant) bool) bool {
	return slices.ContainsFunc(cfg.Clients, func(c config.Client) bool { return slices.ContainsFunc(c.Grants, matches) })
}

// approverWarnings lists the approver entries that name a user, as a Unix user or as one of a client's people.
// An entry for the user's own client is not among them, because it is invalid without that client.
func approverWarnings(cfg *config.Configuration, name string) (warnings []string) {
	keys := []string{name}
	for i := range cfg.Clients {
		if c := &cfg.Clients[i]; c.People != nil {
			keys = append(keys, config.ClientApprover+revocable.OfPerson(c.Name, c.People.Prefix+name).String())
		}
	}
	for i := range cfg.Clients {
		for _, g := range cfg.Clients[i].Grants {
			if g.OnRequest == nil {
				continue
			}
			for _, key := range keys {
				if _, listed := g.OnRequest.Approvers[key]; listed {
					warnings = append(warnings, fmt.Sprintf("whoever has the name %q can approve requests of the client %s "+
						"for the policy %s at the cluster %s: unless that is meant, delete %q from that grant's approvers",
						name, cfg.Clients[i].Name, g.Policy, g.Cluster, key))
				}
			}
		}
	}
	return warnings
}
