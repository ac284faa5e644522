package grant

import (
	"context"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// maxOperator bounds the bytes of an approver's name, so that five names fit into a message to
// the peers.
const maxOperator = 31

// Approver is somebody who decides: a user of this system through the control socket, or a
// client or person through a listener.
type Approver struct {
	identify.Operator
	client string  // CLIENT or CLIENT/PERSON; "" for a Unix user
	uid    *uint32 // of a user of this system, if it is known
}

// UserOf returns the user who has an ID. It waits for the system's user database.
func UserOf(ctx context.Context, d *identify.Directory, uid uint32) (Approver, error) {
	operator, err := d.Operator(ctx, uid)
	return Approver{Operator: operator, uid: &uid}, err
}

// callerOf returns the approver whom a listener has authenticated.
func callerOf(d *identify.Directory, i *identify.Identity) Approver {
	return Approver{Operator: d.OperatorOf(i), client: i.Name()}
}

// String is the name of the user, client or person.
func (a Approver) String() string {
	if a.client != "" {
		return a.client
	}
	return a.Name
}

// recordedName returns the name under which an approval is recorded, which is the same on all hosts. needs is
// the number of required approvals; the name is shortened so that this many names fit into a gossip
// message.
func (a Approver) recordedName(needs int) string {
	name := a.String()
	room := maxOperator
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
	clients   Aliases
}

func (s *Service) approversOf(g *Grant) approvers {
	client := revocable.Name(g.Client).Client()
	t, _ := s.offers().find(g.GrantName)
	return approvers{client, t.Approvers, s.directory(), s.Aliases()}
}

// entry returns the names that an approver has among the people of the client. listed is false
// for somebody who may not approve the grant.
func (all approvers) entry(a Approver) (known []string, listed bool) {
	if a.client == "" {
		known, listed = all.listed[a.Name]
		return known, listed && !strings.HasPrefix(a.Name, config.ClientApprover)
	}
	if known, listed = all.listed[config.ClientApprover+a.client]; listed {
		return known, true
	}
	whole := revocable.Name(a.client).Client()
	known, listed = all.listed[config.ClientApprover+whole]
	return known, listed
}

// resolve returns the approvers who have the recorded names, as far as this host can identify
// them. It waits for the system's user database.
func (all approvers) resolve(ctx context.Context, users *identify.Users, recorded []string) (found []Approver) {
	for _, name := range recorded {
		a := Approver{Name: all.directory.Unprefixed(name)}
		if a.Name != name {
			a.client = name
		} else if _, listed := all.entry(a); listed {
			users.Refresh(ctx, []string{name})
			if uid, err := users.Lookup(name); err == nil {
				if user, err := UserOf(ctx, all.directory, uid); err == nil {
					a = user
				}
			}
		} else if _, listed := all.entry(Approver{client: name}); listed { // a client without people
			a.client = name
		}
		found = append(found, a)
	}
	return found
}
