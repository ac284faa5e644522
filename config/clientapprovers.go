package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// checkClientApprover returns an error if the approver CLIENT or CLIENT/PERSON could never approve
// requester's access requests, or could approve their own. aliases are the approver's names among
// requester's people.
func (c *indexed) checkClientApprover(name string, aliases []string, requester *Client) error {
	client, person, hasPerson := revocable.Name(name).Split()
	approver := c.clientNamed(client)
	switch {
	case approver == nil:
		var have []string
		for i := range c.Clients {
			have = append(have, c.Clients[i].Name)
		}
		return fmt.Errorf("could never approve: there is no client %q, only %s", shorten(client), message.List(have))
	case !slices.ContainsFunc(approver.Match, func(m identify.Match) bool { return c.accepts(m.Method()) }):
		return fmt.Errorf("could never approve: no listener can authenticate client %s: add its method to the identify of a shared listener",
			shorten(client))
	case approver.People == nil && hasPerson:
		return fmt.Errorf("could never approve: client %s is one person or program: omit the slash and what follows it",
			shorten(client))
	case approver.People == nil && approver == requester:
		return errors.New("could never approve: it is the requesting client, and nobody may approve their own request: list somebody else")
	case approver.People == nil:
		return requester.checkApprover(name, aliases)
	case !hasPerson:
		return approver.checkAllApprove(aliases, requester, c.Issuers)
	case person == "*" || person == approver.People.Prefix || !strings.HasPrefix(person, approver.People.Prefix):
		return fmt.Errorf("could never approve: want a name as in CLIENT/NAME, which begins with %q; or %q for all people of the client",
			approver.People.Prefix, ClientApprover+shorten(client))
	case approver == requester && aliases == nil:
		return nil
	}
	return requester.checkApprover(name, aliases)
}

// checkAllApprove checks an approver entry that covers all people of c. Self-approval can be detected
// only if c and requester take their people's names from the same source.
func (c *Client) checkAllApprove(aliases []string, requester *Client, issuers []identify.IssuerConfig) error {
	if len(aliases) > 0 {
		return fmt.Errorf("must have []: it is all people of the client; list one of them as %q",
			ClientApprover+shorten(c.Name)+"/PERSON")
	}
	theirs := requester.nameSources(issuers)
	for _, how := range c.nameSources(issuers) {
		if i := slices.IndexFunc(theirs, func(other string) bool { return other != how }); i >= 0 {
			return fmt.Errorf("names its people by %s, and client %s by %s, so one of them could approve their own request: list each as %q, with their names in %[2]s",
				how, shorten(requester.Name), theirs[i], ClientApprover+shorten(c.Name)+"/PERSON")
		}
	}
	return nil
}

// approverNameSources returns the sources of the approvers' names. With more than one source, a person
// could approve twice under different names. It returns nil unless the grant needs several approvals
// and some entry covers all people of a client. It also returns nil if requester has people, because
// each approver's aliases are then listed.
func (c *indexed) approverNameSources(requester *Client, o *OnRequest) (sources []string) {
	if o == nil || o.Approvals < 2 || requester.People != nil {
		return nil
	}
	everybody := false
	for listed := range o.Approvers {
		name, isClient := strings.CutPrefix(listed, ClientApprover)
		client, _, hasPerson := revocable.Name(name).Split()
		if !isClient {
			sources = append(sources, byUnixUser)
		} else if approver := c.clientNamed(client); approver != nil && approver.People != nil {
			sources = append(sources, approver.nameSources(c.Issuers)...)
			everybody = everybody || !hasPerson
		}
	}
	if !everybody {
		return nil
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

const byUnixUser = "their Unix users"

// nameSources describes where the names of the client's people come from, for each match.
func (c *Client) nameSources(issuers []identify.IssuerConfig) (all []string) {
	if c.People == nil {
		return nil
	}
	for _, m := range c.Match {
		switch {
		case m.OIDC != nil:
			all = append(all, "the claim "+cmp.Or(c.People.Claim, "sub")+" of "+m.OIDC.Settings(issuers).URL)
		case m.Certificate != nil:
			all = append(all, "their certificates")
		default:
			all = append(all, byUnixUser)
		}
	}
	return all
}

// approvingClients returns the names of the clients that approve any grant, or of whose people one does.
func (c *Configuration) approvingClients() map[string]bool {
	approving := map[string]bool{}
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			if g.OnRequest == nil {
				continue
			}
			for listed := range g.OnRequest.Approvers {
				if name, isClient := strings.CutPrefix(listed, ClientApprover); isClient {
					approving[revocable.Name(name).Client()] = true
				}
			}
		}
	}
	return approving
}
