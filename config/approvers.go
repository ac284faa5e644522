package config

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// approversTimeout bounds the lookups of all approvers.
const approversTimeout = 10 * time.Second

// countDistinct returns the number of distinct people among the approvers, up to limit. Approvers who
// may be the same person count once.
func (o *OnRequest) countDistinct(cfg *indexed, limit int) int {
	bareName := make(map[string]string, len(o.Approvers)) // each approver's name without client and prefix
	for listed := range o.Approvers {
		bareName[listed] = listed
		if name, is := strings.CutPrefix(listed, ClientApprover); is {
			client, person, one := revocable.Name(name).Split()
			switch c := cfg.clientNamed(client); {
			case c == nil || c.People == nil:
				bareName[listed] = name
			case one:
				bareName[listed] = strings.TrimPrefix(person, c.People.Prefix)
			default:
				return limit // all people of a client, who can be any number
			}
		}
	}
	same := func(one, other string) bool {
		return identify.SamePerson(bareName[one], bareName[other]) || identify.ShareName(o.Approvers[one], o.Approvers[other])
	}
	var count func(users []string, limit int) int
	count = func(users []string, limit int) (best int) {
		for i, user := range users {
			if best == limit {
				break
			}
			others := slices.DeleteFunc(slices.Clone(users[i+1:]), func(other string) bool { return same(user, other) })
			best = max(best, 1+count(others, limit-1))
		}
		return best
	}
	return count(slices.Sorted(maps.Keys(o.Approvers)), limit)
}

// approverWarnings returns a warning for each approver whom this system does not know, or who is the
// client whose requests they should approve.
func (c *indexed) approverWarnings(users *identify.Users, d *identify.Directory) (all []string) {
	var names []string
	for i := range c.Clients {
		names = append(names, c.Clients[i].approvers()...)
	}
	slices.Sort(names)
	users.Refresh(context.Background(), slices.Compact(names))
	ctx, cancel := context.WithTimeout(context.Background(), approversTimeout)
	defer cancel()
	for i := range c.Clients {
		requester := &c.Clients[i]
		for _, g := range requester.Grants {
			if sources := c.approverNameSources(requester, g.OnRequest); len(sources) > 1 {
				all = append(all,
					fmt.Sprintf("one person could approve a request of client %s for policy %s twice, as its approvers are named by %s: list each person as %q, in one way",
						requester.Name, g.Policy, strings.Join(sources, " and by "), ClientApprover+"CLIENT/PERSON"))
			}
		}
		for _, name := range requester.approvers() {
			if why := c.whyCannotApprove(ctx, name, requester, users, d); why != "" {
				all = append(all, fmt.Sprintf("%s cannot approve requests of client %s%s", name, requester.Name, why))
			}
		}
	}
	return all
}

// users returns the approvers who are Unix users.
func (o *OnRequest) users() []string {
	return slices.DeleteFunc(slices.Collect(maps.Keys(o.Approvers)), func(name string) bool {
		return strings.HasPrefix(name, ClientApprover)
	})
}

// approvers returns the Unix users who may approve requests of the client, each once.
func (c *Client) approvers() (names []string) {
	for i := range c.Grants {
		if o := c.Grants[i].OnRequest; o != nil && o.Approvals > 0 {
			names = append(names, o.users()...)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// whyCannotApprove returns the end of a sentence that says why the Unix user of that name cannot
// approve the requests of a client. It returns "" if the user can approve them.
func (c *indexed) whyCannotApprove(
	ctx context.Context, name string, client *Client, users *identify.Users, d *identify.Directory,
) string {
	uid, err := users.Lookup(name)
	if err != nil {
		why := fmt.Sprintf(" until this system knows the user: %v", err)
		if c.clientNamed(name) != nil {
			why += fmt.Sprintf("; for the client of that name, write %q", ClientApprover+name)
		}
		return why
	}
	operator, err := d.Operator(ctx, uid)
	switch {
	case err != nil:
		return fmt.Sprintf(": %v", err)
	case operator.Name != name:
		return fmt.Sprintf(": this system calls the user %s, and so must approvers", operator.Name)
	case client.People == nil && d.MayBe(operator, client.Name):
		return ": they can call as that client, and nobody may approve their own request"
	}
	return ""
}
