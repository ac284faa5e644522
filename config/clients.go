package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// grantName identifies one of a client's grants. requested is the policy of an onRequest grant, and
// otherwise empty.
type grantName struct{ cluster, requested string }

func (c *Client) validate(field string, known known, p *problems) {
	if len(c.Match) == 0 {
		p.add(field+".match", errors.New("is missing: want at least one way to authenticate the client"))
	}
	granted := make(map[grantName]int, len(c.Grants))
	for i := range c.Grants {
		g := &c.Grants[i]
		at := fmt.Sprintf("%s.grants[%d]", field, i)
		name := grantName{g.Cluster, ""}
		if g.OnRequest != nil {
			name.requested = g.Policy
		}
		first, twice := granted[name]
		switch {
		case !twice || g.Cluster == "":
			granted[name] = i
		case g.OnRequest == nil:
			p.add(at+".cluster",
				fmt.Errorf("%q is already granted by grants[%d]: a client can have only one grant per cluster, besides those with onRequest",
					shorten(g.Cluster), first))
		default:
			p.add(at+".policy",
				fmt.Errorf("%q can already be requested by grants[%d]: such grants of a cluster are told apart by their policies",
					shorten(g.Policy), first))
		}
		g.validate(at, c.People != nil, known, p)
		if known.callers[g.Credential] {
			c.validateCaller(at, g, p)
		}
		if c.People == nil && g.Impersonate.ForPeople() {
			p.add(at+".impersonate",
				errors.New("{person} and groupsFrom need a client that is many people: add people, such as people: {claim: email}, to the client"))
		}
	}
	p.addFields(field+".limits", c.Limits.Validate())
	for i, user := range c.AllowImpersonation.Users {
		if strings.Contains(user, header.PersonMark) {
			p.add(fmt.Sprintf("%s.allowImpersonation.users[%d]", field, i),
				fmt.Errorf("%q: %s is only for impersonate.user", user, header.PersonMark))
		}
		p.addEmpty(fmt.Sprintf("%s.allowImpersonation.users[%d]", field, i), user)
	}
	for i, group := range c.AllowImpersonation.Groups {
		p.addEmpty(fmt.Sprintf("%s.allowImpersonation.groups[%d]", field, i), group)
	}
}

// validateCaller checks a grant with which the client's own token goes to the cluster.
func (c *Client) validateCaller(at string, g *Grant, p *problems) {
	if g.Impersonate.User != "" {
		p.add(at+".impersonate",
			fmt.Errorf("cannot be used with credential %q: the client calls as itself, with its own token", g.Credential))
	}
	if slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.OIDC == nil }) {
		p.add(at+".credential", fmt.Errorf("%q is the client's own ID token: every match of the client must be oidc",
			g.Credential))
	}
}

func (p *problems) addEmpty(field, value string) {
	if value == "" {
		p.add(field, errors.New("is empty"))
	}
}

func (g *Grant) validate(field string, people bool, known known, p *problems) {
	p.addReference(field+".cluster", g.Cluster, known.clusters)
	if !g.KubeconfigUser {
		p.addReference(field+".credential", g.Credential, known.credentials)
	}
	p.addReference(field+".policy", g.Policy, known.policies)
	p.add(field+".listNamespaces", g.ListNamespaces.validate())
	if g.OnRequest != nil {
		g.OnRequest.validate(field+".onRequest", p)
	}
	p.add(field+".recordNotice", g.checkRecordNotice())
	if g.Record && !known.recordings {
		p.add(field+".record", errors.New("needs a directory: add recording: {directory: /var/log/kuberelay/sessions}"))
	}
	who := g.Impersonate
	if who.User == "" && (who.UID != "" || len(who.Groups) > 0 || len(who.Extra) > 0 || who.GroupsFrom != nil) {
		p.add(field+".impersonate.user", errors.New("is missing: uid, groups, groupsFrom and extra need a user"))
		return
	}
	_, err := who.As()
	if err == nil && (people || who.ForPeople()) {
		err = who.Template().Check()
	}
	p.add(field+".impersonate", err)
	if from := who.GroupsFrom; from != nil && len(from.Allow) == 0 {
		p.add(field+".impersonate.groupsFrom.allow",
			errors.New(`is missing: list the groups that count at the cluster, such as ["team-*"]`))
	}
}

// Identities returns the clients as [identify.NewDirectory] takes them.
func (c *Configuration) Identities() []identify.Client {
	all := make([]identify.Client, len(c.Clients))
	approving := c.approvingClients()
	for i := range c.Clients {
		client := &c.Clients[i]
		all[i] = identify.Client{
			Name: client.Name, Match: client.Match, People: client.People, FallThrough: client.FallThrough,
		}
		all[i].PassesGroups = new(slices.ContainsFunc(client.Grants, func(g Grant) bool {
			return g.Impersonate.GroupsFrom != nil
		}))
		if !client.FallThrough {
			continue
		}
		for j := range client.Grants {
			all[i].Purposes = append(all[i].Purposes, client.Grants[j].Cluster)
		}
		if approving[client.Name] {
			all[i].Purposes = append(all[i].Purposes, identify.Approving)
		}
	}
	return all
}

// validateIdentities checks how clients authenticate. Unless withFiles is true, Unix users are
// assumed to exist. It reads no CA file, so that an unusable one hides no other problem of its issuer's matches.
func (c *Configuration) validateIdentities(withFiles bool, p *problems) {
	clients := c.Identities()
	issuers := identify.NewIssuers(nil)
	defer issuers.Close()
	options := identify.Options{Issuers: slices.Clone(c.Issuers), OIDC: issuers, AwaitCAFiles: true}
	if !withFiles {
		options.LookupUser = placeholders()
		for i := range options.Issuers {
			options.Issuers[i].CAFile = ""
		}
		for i := range clients {
			clients[i].Match = withoutFiles(clients[i].Match)
		}
	}
	_, err := identify.NewDirectory(clients, options)
	for _, err := range message.SplitErrors(err) {
		match, ok := errors.AsType[*identify.MatchError](err)
		switch {
		case !ok: // about an issuer
			field, rest := splitField(err)
			p.add(field, rest)
		case match.Field != "name": // addNames reports invalid names
			p.add(match.Path(), match.Err)
		}
	}
}

// AbsentUsers returns a warning for each unixUser and unixGroup that this system does not know, and for
// each approver who cannot approve anything on it. It looks them up, for at most 35 seconds.
func (c *Configuration) AbsentUsers() []string {
	issuers := identify.NewIssuers(nil)
	defer issuers.Close()
	users := identify.NewUsers()
	options := identify.Options{Issuers: c.Issuers, OIDC: issuers, Users: users, AwaitCAFiles: true}
	d, err := identify.NewDirectory(c.Identities(), options)
	if err != nil {
		return nil // Validate reports it
	}
	var warnings []string
	for _, absent := range d.Absent() {
		warnings = append(warnings, absent.Warning)
	}
	return append(warnings, c.index().approverWarnings(users, d)...)
}

// placeholders returns a lookup that finds every user, with IDs that no real
// user has.
func placeholders() func(string) (uint32, error) {
	ids := map[string]uint32{}
	return func(name string) (uint32, error) {
		if _, ok := ids[name]; !ok {
			ids[name] = math.MaxUint32 - 1 - uint32(len(ids))
		}
		return ids[name], nil
	}
}

func withoutFiles(matches []identify.Match) []identify.Match {
	matches = slices.Clone(matches)
	for i := range matches {
		if oidc := matches[i].OIDC; oidc != nil && oidc.CAFile != "" {
			bare := *oidc
			bare.CAFile = ""
			matches[i].OIDC = &bare
		}
	}
	return matches
}
