package daemon

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
)

// maxOperator bounds the bytes of an approver's name if peers send each other those of five.
const maxOperator = 31

// approver is somebody who decides: a user of this system through the control socket, or a
// client or person through a listener.
type approver struct {
	identify.Operator
	client string  // or CLIENT/PERSON; "": a user of this system
	uid    *uint32 // of a user of this system, if it is known
}

// userOf returns the user who has an ID. It waits for the system's user database.
func userOf(ctx context.Context, d *identify.Directory, uid uint32) (approver, error) {
	operator, err := d.Operator(ctx, uid)
	return approver{Operator: operator, uid: &uid}, err
}

// callerOf returns whom a listener has identified.
func callerOf(d *identify.Directory, i *identify.Identity) approver {
	return approver{Operator: d.OperatorOf(i), client: i.Name()}
}

// String is the name of the user, client or person.
func (a approver) String() string {
	if a.client != "" {
		return a.client
	}
	return a.Name
}

// recorded is the name under which an approval is recorded, the same on all hosts. The names
// of as many approvers as a request needs fit into a message to the peers.
func (a approver) recorded(needs int) string {
	name, room := a.String(), maxOperator
	if a.client != "" {
		room = (wire.MaxApprovedBy+1)/max(1, needs) - 1
	}
	if len(name) > room {
		name = wire.Cut(identify.Unqualified(a.Name), room)
	}
	return strings.ReplaceAll(name, ",", ";")
}

// approvers are those who may approve requests for one grant: see [config.OnRequest].
type approvers struct {
	of        string // the client whose grant it is
	listed    map[string][]string
	directory *identify.Directory
}

// approversOf returns those of a grant in this host's configuration.
func approversOf(cfg *config.Configuration, d *identify.Directory, name decision.GrantName) approvers {
	of, _, _ := strings.Cut(name.Client, "/")
	if c := clientOf(cfg, of); c != nil {
		for _, g := range c.Grants {
			if g.OnRequest != nil && g.Cluster == name.Cluster && g.Policy == name.Policy {
				return approvers{of, g.OnRequest.Approvers, d}
			}
		}
	}
	return approvers{of, nil, d}
}

// clientOf returns the client of a name; nil if there is none.
func clientOf(cfg *config.Configuration, name string) *config.Client {
	for i := range cfg.Clients {
		if cfg.Clients[i].Name == name {
			return &cfg.Clients[i]
		}
	}
	return nil
}

// entry returns the names that somebody has among the people of the client; listed is false
// if they are not an approver.
func (all approvers) entry(a approver) (known []string, listed bool) {
	if a.client == "" {
		known, listed = all.listed[a.Name]
		return known, listed && !strings.HasPrefix(a.Name, config.ClientApprover)
	}
	if known, listed = all.listed[config.ClientApprover+a.client]; listed {
		return known, true
	}
	whole, _, _ := strings.Cut(a.client, "/")
	known, listed = all.listed[config.ClientApprover+whole]
	return known, listed
}

// check returns why somebody may not approve a request: who they are as the client must be
// known, and not be who has made it.
func (all approvers) check(a approver, is *decision.Grant) error {
	known, listed := all.entry(a)
	if !listed {
		return &admin.InvalidError{Err: fmt.Errorf("%s may not approve request %s: the approvers of policy %s for %s are %s",
			a, is.ID, is.Policy, is.Client, strings.Join(slices.Sorted(maps.Keys(all.listed)), ", "))}
	}
	if a.Known = known; all.directory.MayBe(a.Operator, is.Client) {
		return &admin.InvalidError{Err: fmt.Errorf("request %s of %s is your own, %s: another approver has to approve it", is.ID, is.Client, a)}
	}
	return nil
}

// same reports whether two recorded names may be those of one person, who has another on
// another host, or at a listener.
func (all approvers) same(one, other string) bool {
	others := all.aliases(other)
	return slices.ContainsFunc(all.aliases(one), func(alias string) bool { return slices.Contains(others, alias) })
}

// aliases returns the name under which somebody has approved and their names among the people of
// the client, each as [approvers.person] has it.
func (all approvers) aliases(recorded string) []string {
	own := all.person(recorded)
	names := []string{own}
	for listed, known := range all.listed {
		if all.person(strings.TrimPrefix(listed, config.ClientApprover)) != own {
			continue
		}
		for _, name := range known {
			names = append(names, all.person(all.of+"/"+name))
		}
	}
	return names
}

// person reduces a name to what all spellings of it have in common, recorded ones included.
func (all approvers) person(name string) string {
	name = wire.Cut(identify.Unqualified(all.directory.Unprefixed(name)), maxOperator)
	return strings.ToLower(strings.ReplaceAll(name, ",", ";"))
}

// earlier returns those who have approved under the recorded names, as far as this host knows
// them. It waits for the system's user database.
func (all approvers) earlier(ctx context.Context, users *identify.Users, recorded []string) (found []approver) {
	for _, name := range recorded {
		a := approver{Operator: identify.Operator{Name: all.directory.Unprefixed(name)}}
		if a.Name != name {
			a.client = name
		} else if _, listed := all.entry(a); listed {
			users.Refresh(ctx, []string{name})
			if uid, err := users.Lookup(name); err == nil {
				if user, err := userOf(ctx, all.directory, uid); err == nil {
					a = user
				}
			}
		}
		found = append(found, a)
	}
	return found
}
