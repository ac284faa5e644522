package grant

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Approve adds the approval of a user of the control socket to the request that has the ID.
func (s *Service) Approve(ctx context.Context, id string, by admin.Operator) (status admin.GrantStatus, err error) {
	if !by.Known {
		return status, &admin.InvalidError{Err: errors.New("cannot determine your user ID, and nobody may approve their own request")}
	}
	user, err := UserOf(ctx, s.directory(), by.UID)
	if err != nil {
		return status, &admin.InvalidError{Err: fmt.Errorf("nobody may approve their own request: %w", err)}
	}
	return s.ApproveAs(ctx, id, user)
}

// ApproveAs adds an approval to the request that has the ID. The requester cannot approve, nor
// can anybody who is revoked.
func (s *Service) ApproveAs(ctx context.Context, id string, by Approver) (status admin.GrantStatus, err error) {
	var target string
	for again := true; again; {
		var approvedBy []string
		var earlier []Approver // looked up before the lock is taken, as the user database may be slow
		if g, err := byID(s.withSuspended(), id); err == nil {
			approvedBy = g.ApprovedBy
			earlier = s.approversOf(g).resolve(ctx, s.o.Users, g.ApprovedBy)
		}
		again = false
		err = s.o.Decide(ctx, func() error {
			g, err := byID(s.withSuspended(), id)
			if err != nil {
				return err
			}
			if again = !slices.Equal(g.ApprovedBy, approvedBy); again { // somebody has approved meanwhile
				return nil
			}
			t, _ := s.offers().find(g.GrantName)
			if err := s.checkApproval(g, t.Approvals, by, earlier); err != nil {
				return &admin.InvalidError{Err: err}
			}
			next := g.approve(by.recordedName(t.Approvals), t.Approvals, time.Now())
			status = s.operatorView(next)
			target = g.stored.Target
			return errors.Join(s.o.Store.Grant(next.decision()), s.o.Commit())
		})
	}
	return s.confirmed(ctx, target, status, err)
}

// confirmed adds to the result of an approval or a denial which hosts have applied it.
func (s *Service) confirmed(ctx context.Context, target string, status admin.GrantStatus, err error) (admin.GrantStatus, error) {
	applied := err == nil || errors.Is(err, decision.ErrNotSaved) || errors.Is(err, peering.ErrNotSent)
	if applied && s.o.Confirmed != nil {
		status.Hosts = s.o.Confirmed(ctx, target)
	}
	return status, err
}

// checkApproval returns an error if an approval must be rejected. earlier are the approvers named in g.ApprovedBy.
func (s *Service) checkApproval(g *Grant, needs int, by Approver, earlier []Approver) error {
	if g.State == Suspended {
		return fmt.Errorf("request %s is suspended, because the configuration does not permit it: deny it, or have %s make a new request",
			g.ID, g.Client)
	}
	if g.State == Active {
		return fmt.Errorf("request %s is already approved: %s has %s until %s",
			g.ID, g.Client, g.Policy, g.Until.UTC().Format(time.RFC3339))
	}
	eligible := s.approversOf(g)
	aliases := s.Aliases()
	name := by.recordedName(needs)
	if err := eligible.check(by, g); err != nil {
		return err
	}
	if revoked := aliases.RevocationOf(by); revoked != "" {
		return fmt.Errorf("you (%s) are revoked as %s: another approver has to approve request %s", by, revoked, g.ID)
	}
	for _, other := range earlier {
		if revoked := aliases.RevocationOf(other); revoked != "" {
			return fmt.Errorf("%s has approved request %s and is now revoked as %s: %s has to make the request again",
				other, g.ID, revoked, g.Client)
		}
	}
	if slices.Contains(g.ApprovedBy, name) {
		return fmt.Errorf("you have already approved request %s, %s: it needs %d different approvers", g.ID, name, needs)
	}
	if i := slices.IndexFunc(earlier, func(other Approver) bool { return eligible.same(other, by) }); i >= 0 {
		return fmt.Errorf("%s has approved it, and counts as the same person as you, %s (approvers): someone else has to approve it",
			g.ApprovedBy[i], name)
	}
	return nil
}

// Deny refuses a pending request, or ends an active or suspended grant. The client can read the reason.
func (s *Service) Deny(ctx context.Context, id, reason string) (status admin.GrantStatus, err error) {
	var target string
	err = s.o.Decide(ctx, func() error {
		g, err := byID(s.withSuspended(), id)
		if err != nil {
			return err
		}
		status = s.operatorView(*g)
		target = g.stored.Target
		s.refusals.add(refusal{id, g.GrantName, reason})
		return errors.Join(s.o.Store.EndGrant(g.stored), s.o.Commit())
	})
	return s.confirmed(ctx, target, status, err)
}

// Decide implements [accesscontrol.Approving].
func (s *Service) Decide(ctx context.Context, by *identify.Identity, a accesscontrol.Approval) (accesscontrol.RequestState, error) {
	// A caller who is not an approver must not learn whether the request exists.
	unknown := forbidden("there is no such request of which %s is an approver: kuberelay requests lists them", by.Name())
	if !s.isApprover(by, a.Request) {
		return accesscontrol.RequestState{}, unknown
	}
	if err := message.CheckReason(a.Reason); err != nil {
		return accesscontrol.RequestState{}, badRequest("%v", err)
	}
	done, err := s.clientQueue.take(ctx, by.Name(), false)
	if err != nil {
		return accesscontrol.RequestState{}, err
	}
	defer done()
	var status admin.GrantStatus
	if a.Deny {
		status, err = s.Deny(ctx, a.Request, a.Reason)
	} else {
		status, err = s.ApproveAs(ctx, a.Request, callerOf(s.directory(), by))
	}
	s.o.Log.Info("approver's request",
		zap.String("approver", by.Name()), zap.String("request", a.Request), zap.Bool("deny", a.Deny), zap.Error(err))
	switch {
	case errors.Is(err, decision.ErrNotSaved), errors.Is(err, peering.ErrNotSent):
		err = nil // the decision is in effect on this host, and operators learn of the failure
	case errors.As(err, new(*admin.NotFoundError)):
		err = unknown
	case errors.As(err, new(*admin.InvalidError)):
		err = forbidden("%v", err)
	}
	return accesscontrol.RequestState(status), err
}

// isApprover reports whether the configuration lists a caller as an approver of the request that has the ID.
func (s *Service) isApprover(by *identify.Identity, id string) bool {
	g, err := byID(s.withSuspended(), id)
	if err != nil {
		return false
	}
	_, listed := s.approversOf(g).entry(callerOf(s.directory(), by))
	return listed
}

// byID returns the grant that has the ID. A request that has lapsed since the
// last [Service.Refresh] is not found.
func byID(all []Grant, id string) (*Grant, error) {
	missing := &admin.NotFoundError{Kind: "request", Name: id}
	now := time.Now()
	for _, g := range all {
		if !now.Before(g.Until) {
			continue
		}
		if g.ID == id {
			return &g, nil
		}
		missing.Have = append(missing.Have, g.ID)
	}
	return nil, missing
}
