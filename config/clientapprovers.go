package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// clientNamed returns the client of a name; nil if there is none.
func (c *Configuration) clientNamed(name string) *Client {
	if i := slices.IndexFunc(c.Clients, func(client Client) bool { return client.Name == name }); i >= 0 {
		return &c.Clients[i]
	}
	return nil
}

// checkClientApprover returns why a client or person could never approve the requests of a client,
// or could approve their own. known are their names among the people of that client.
func (c *Configuration) checkClientApprover(name string, known []string, of *Client) error {
	client, person, one := strings.Cut(name, "/")
	approver := c.clientNamed(client)
	switch {
	case approver == nil:
		var have []string
		for i := range c.Clients {
			have = append(have, c.Clients[i].Name)
		}
		return fmt.Errorf("could never approve: there is no client %q, only %s", shorten(client), message.List(have))
	case !slices.ContainsFunc(approver.Match, func(m identify.Match) bool { return c.accepts(methodOf(&m)) }):
		return fmt.Errorf("could never approve: no listener can authenticate client %s: add its method to the identify of a shared listener", shorten(client))
	case approver.People == nil && one:
		return fmt.Errorf("could never approve: client %s is one person or program: omit the slash and what follows it", shorten(client))
	case approver.People == nil && approver == of:
		return errors.New("could never approve: it is the requesting client, and nobody may approve their own request: list somebody else")
	case approver.People == nil:
	case !one:
		return approver.checkAllApprove(known, of, c.Issuers)
	case person == "*" || person == approver.People.Prefix || !strings.HasPrefix(person, approver.People.Prefix):
		return fmt.Errorf("could never approve: want a name as in CLIENT/NAME, which begins with %q; or %q for all people of the client", approver.People.Prefix, ClientApprover+shorten(client))
	case approver == of && known == nil:
		return nil
	}
	return of.checkApprover(name, known)
}

// checkAllApprove returns why it is not clear who each of the client's people is among those of
// the requesting client. That is clear only if all their names have one source.
func (c *Client) checkAllApprove(known []string, of *Client, issuers []identify.IssuerConfig) error {
	if len(known) > 0 {
		return fmt.Errorf("must have []: it is all people of the client; list one of them as %q", ClientApprover+shorten(c.Name)+"/PERSON")
	}
	theirs := of.naming(issuers)
	for _, how := range c.naming(issuers) {
		if i := slices.IndexFunc(theirs, func(other string) bool { return other != how }); i >= 0 {
			return fmt.Errorf("names its people by %s, and client %s by %s, so one of them could approve their own request: list each as %q, with their names in %[2]s",
				how, shorten(of.Name), theirs[i], ClientApprover+shorten(c.Name)+"/PERSON")
		}
	}
	return nil
}

// approversNaming returns what the names of a grant's approvers are taken from, if several must
// approve and all people of some client can. A requesting client of many people has a list of names
// for each approver instead.
func (c *Configuration) approversNaming(of *Client, o *OnRequest) (sources []string) {
	if o == nil || o.Approvals < 2 || of.People != nil {
		return nil
	}
	everybody := false
	for listed := range o.Approvers {
		name, isClient := strings.CutPrefix(listed, ClientApprover)
		client, _, one := strings.Cut(name, "/")
		if !isClient {
			sources = append(sources, byUnixUser)
		} else if approver := c.clientNamed(client); approver != nil && approver.People != nil {
			sources, everybody = append(sources, approver.naming(c.Issuers)...), everybody || !one
		}
	}
	if !everybody {
		return nil
	}
	slices.Sort(sources)
	return slices.Compact(sources)
}

const byUnixUser = "their Unix users"

// naming returns what the names of the client's people are taken from.
func (c *Client) naming(issuers []identify.IssuerConfig) (all []string) {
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

// approves reports whether a client, or one of its people, is an approver of any grant.
func (c *Configuration) approves(client string) bool {
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			if g.OnRequest == nil {
				continue
			}
			for listed := range g.OnRequest.Approvers {
				if whole, _, _ := strings.Cut(listed, "/"); whole == ClientApprover+client {
					return true
				}
			}
		}
	}
	return false
}
