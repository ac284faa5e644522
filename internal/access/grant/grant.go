package grant

import (
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/webhook"
)

// State is the state of an access request. A request starts as Pending, or as Active if it needs no
// approval. The string value names the transition into the state, in the log, the audit log and the
// webhook.
type State string

const (
	// Pending means that the request waits for approvals, and gives no permissions yet.
	Pending State = webhook.Requested
	// Active means that the request has all its approvals, and that the client has the permissions until the grant
	// expires.
	Active State = webhook.Granted
	// Denied means that a pending request will never be active: an approver denied it, the
	// client withdrew it or was revoked, nobody approved it in time, or its terms changed.
	Denied State = webhook.Refused
	// Suspended means that this host's configuration does not permit an approved grant. The grant is active again
	// if the configuration permits it before it ends. This state is neither stored nor sent to the peers, whose
	// configurations may differ during a rollout.
	Suspended State = webhook.Suspended
	// Ended means that a grant will never be active again: it has expired, an approver or the client ended it, or
	// the client was revoked.
	Ended State = webhook.Ended
)

// Grant is one request for temporary access.
type Grant struct {
	// ID is the same in all states of a request. The next request has another one.
	ID string
	// GrantName lacks the cluster and the policy if no configuration of this process has offered the grant.
	decision.GrantName
	State  State
	Reason string
	// Since is when the grant was requested or, once it is active, when it became active.
	Since time.Time
	// Until is when the request lapses or, once it is active, when the grant ends.
	Until time.Time
	// Wanted is the duration that the client asks for. It is unset once the grant is active.
	Wanted time.Duration
	// ApprovedBy are the recorded names of the approvers.
	ApprovedBy []string
	// By is the host that made the last decision; "" if that was this host, without gossip.
	By string

	stored decision.GrantKey // unset until the grant has been read from the store
}

// approve adds an approval, and activates the grant if it needs no further one. An empty name
// adds no approval.
func (g Grant) approve(approver string, needs int, now time.Time) Grant {
	if approver != "" {
		g.ApprovedBy = append(slices.Clone(g.ApprovedBy), approver)
	}
	if len(g.ApprovedBy) >= needs {
		g.State = Active
		g.Until = now.Add(g.Wanted)
		g.Wanted = 0
	}
	return g
}

// closed returns a grant in its final state.
func (g Grant) closed() Grant {
	if g.State == Pending {
		g.State = Denied
	} else {
		g.State = Ended
	}
	return g
}

// steps returns the grants whose state has changed between two lists, each in its new state. An
// approval that is not the last one changes no state.
func steps(before, after []Grant) (changed []Grant) {
	had := make(map[string]Grant, len(before))
	for _, g := range before {
		had[g.ID] = g
	}
	for _, g := range after {
		was := had[g.ID]
		delete(had, g.ID)
		approved := was.State == Active || was.State == Suspended
		switch {
		case approved && g.State == Pending: // by a peer's decision
			changed = append(changed, was.closed())
		case was.State != g.State:
			changed = append(changed, g)
		}
	}
	for _, g := range before {
		if _, gone := had[g.ID]; gone {
			changed = append(changed, g.closed())
		}
	}
	return changed
}

// decision returns a pending or active grant in the form of the state file and of gossip, which has
// no field for the state: only a pending request has a wanted duration.
func (g Grant) decision() gossip.Decision {
	return gossip.Decision{
		Kind: gossip.Grant, Target: g.Target(), Name: g.Client, On: true, Until: g.Until.Truncate(time.Millisecond).UTC(),
		Reason: g.Reason, At: time.Now().Truncate(time.Millisecond).UTC(),
		Request: g.ID, Wanted: g.Wanted, ApprovedBy: strings.Join(g.ApprovedBy, ","),
	}
}

// fromDecision is the inverse of [Grant.decision].
func fromDecision(i gossip.Decision, name decision.GrantName) Grant {
	g := Grant{ID: i.Request, GrantName: name, State: Active, Reason: i.Reason, Since: i.At, Until: i.Until, By: i.By}
	g.stored = decision.GrantKey{Client: i.Name, Target: i.Target}
	if i.Wanted != 0 {
		g.State = Pending
		g.Wanted = i.Wanted
	}
	if i.ApprovedBy != "" {
		g.ApprovedBy = strings.Split(i.ApprovedBy, ",")
	}
	return g
}
