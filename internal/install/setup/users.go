package setup

import (
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
)

// Auth is a kind of client credential that kuberelay issues.
type Auth string

// The values of --auth.
const (
	AuthCertificate Auth = "certificate"
	AuthToken       Auth = "token"
)

// Kind says whom a client stands for.
type Kind string

// The kinds of clients.
const (
	KindUser  Kind = "user"  // one person or program that the commands for users manage: see [userOf]
	KindGroup Kind = "group" // many people
	KindOther Kind = "other" // whoever has a uid or certain ID tokens
)

// User is one grant of a client.
type User struct {
	Name string
	// Client is the client's name, which may differ from a Unix user's.
	Client string
	// Kind is the client's. Unless it is [KindUser], Name is the client's too.
	Kind Kind
	// Groups are the groups that the client's matches name.
	Groups []string
	config.Grant
	// File is the path of the credential that [AddUser] has stored; "" for any other credential.
	File string
	// Stored is that credential; nil if there is none, or if it cannot be read.
	Stored *kubecred.Credential
}

// Users returns the grants of a configuration's users. A user without any has one empty grant.
func Users(cfg *config.Configuration) (all []User) {
	for i := range cfg.Clients {
		all = append(all, grantsOf(cfg, &cfg.Clients[i])...)
	}
	return all
}

// AllGrants is like [Users], and includes the clients of every other kind.
func AllGrants(cfg *config.Configuration) (all []User) {
	for i := range cfg.Clients {
		c := &cfg.Clients[i]
		who := User{Name: c.Name, Kind: KindOther}
		switch user := userOf(c); {
		case user != "":
			who = User{Name: user, Kind: KindUser}
		case c.People != nil, len(groupsOf(c)) > 0, isUnixUser(c): // the last has several Unix users
			who.Kind = KindGroup
		}
		all = append(all, withGrants(cfg, c, who)...)
	}
	return all
}

func groupsOf(c *config.Client) (groups []string) {
	for i := range c.Match {
		for _, group := range c.Match[i].Groups() {
			if !slices.Contains(groups, group) {
				groups = append(groups, group)
			}
		}
	}
	return groups
}

func grantsOf(cfg *config.Configuration, c *config.Client) []User {
	name := userOf(c)
	if name == "" {
		return nil
	}
	return withGrants(cfg, c, User{Name: name, Kind: KindUser})
}

// withGrants returns a copy of who for each grant of its client.
func withGrants(cfg *config.Configuration, c *config.Client, who User) (all []User) {
	who.Client = c.Name
	who.Groups = groupsOf(c)
	if len(c.Grants) == 0 {
		return []User{who}
	}
	for _, g := range c.Grants {
		u := who
		u.Grant = g
		u.File = storedFile(cfg, g.Credential)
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

// userOf returns the name of the user that a client stands for: its Unix user or, if it has only certificates or
// tokens, its own name. It returns "" for a group, for several Unix users, and for any other client.
func userOf(c *config.Client) string {
	var unixUsers []string
	for _, m := range c.Match {
		if m.UnixGroup != "" {
			return ""
		}
		if m.UnixUser != "" {
			unixUsers = append(unixUsers, m.UnixUser)
		}
	}
	switch {
	case c.People != nil:
		return ""
	case len(unixUsers) == 1:
		return unixUsers[0]
	case len(unixUsers) == 0 && len(authsOf(c)) > 0:
		return c.Name
	}
	return ""
}

func isUnixUser(c *config.Client) bool {
	return slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.UnixUser != "" })
}

func isToken(m identify.Match) bool { return m.TokenSHA256 != "" }

// authsOf returns the kinds of credentials that kuberelay can issue for a client.
func authsOf(c *config.Client) (all []Auth) {
	if slices.ContainsFunc(c.Match, func(m identify.Match) bool { return issued.CommonName(m) != "" }) {
		all = append(all, AuthCertificate)
	}
	if slices.ContainsFunc(c.Match, isToken) {
		all = append(all, AuthToken)
	}
	return all
}

// findUser returns the index of a user's client, or -1. name is a Unix user's or else the client's name.
func findUser(cfg *config.Configuration, name string) int {
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return isUnixUser(&c) && userOf(&c) == name })
	if i >= 0 && name != "" {
		return i
	}
	return slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == name && userOf(&c) != "" })
}

// existingUser is like findUser, but says why there is no such user.
func (e *configEdit) existingUser(name string) (int, error) {
	i := findUser(e.Old, name)
	switch {
	case i >= 0:
		return i, nil
	case hasClient(e.Old, name):
		return i, fmt.Errorf("the client %s is not one user with a Unix account, a certificate or a token: "+
			"lock it out with kuberelay revoke, and change it in %s", name, e.ConfigPath)
	}
	return i, fmt.Errorf("there is no user %q: kuberelay users list shows the users. "+
		"To lock out a member of a group, use kuberelay revoke", name)
}

// userToRevoke is like existingUser, but refuses a name that is one user's Unix account and another's client.
func (e *configEdit) userToRevoke(name string) (int, error) {
	i, err := e.existingUser(name)
	if err == nil && e.Old.Clients[i].Name != name && hasClient(e.Old, name) {
		err = fmt.Errorf("%s is the Unix user of the client %s, and also another client, so nothing was revoked: "+
			"for the first, give %[2]s; for the second, rename it in %s, or use kuberelay revoke", name, e.Old.Clients[i].Name, e.ConfigPath)
	}
	return i, err
}

func hasClient(cfg *config.Configuration, name string) bool {
	return slices.ContainsFunc(cfg.Clients, func(c config.Client) bool { return c.Name == name })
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
