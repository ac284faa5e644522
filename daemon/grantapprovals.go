package daemon

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/proxy"
)

// approvals are the decisions about requests for grants: of operators through the control
// socket, and of approvers through a listener.
type approvals struct{ *grants }

// approve adds the approval of the user who has the ID.
func (g approvals) approve(ctx context.Context, id string, by admin.Operator) (s admin.GrantStatus, err error) {
	if !by.Known {
		return s, &admin.InvalidError{Err: errors.New("cannot determine your user ID, and nobody may approve their own request")}
	}
	user, err := userOf(ctx, g.decisions.daemon.access.Load().Directory, by.UID)
	if err != nil {
		return s, &admin.InvalidError{Err: fmt.Errorf("nobody may approve their own request: %w", err)}
	}
	return g.approveAs(ctx, id, user)
}

// approveAs adds an approval, which is never that of whoever has made the request, nor of
// anybody who is revoked.
func (g approvals) approveAs(ctx context.Context, id string, by approver) (admin.GrantStatus, error) {
	var earlier []approver // looked up before others have to wait
	if is, err := g.byID(id); err == nil {
		earlier = g.approversOf(is).earlier(ctx, g.decisions.daemon.users, is.ApprovedBy)
	}
	return g.decide(ctx, id, func(is *decision.Grant) (s admin.GrantStatus, err error) {
		needs := g.termsOf(is.GrantName).Approvals
		if err := g.check(is, needs, by, earlier); err != nil {
			return s, &admin.InvalidError{Err: err}
		}
		next := is.Approve(by.recorded(needs), needs, time.Now())
		err = g.settle(func(s *decision.Store) error { return s.Grant(next) })
		return statusOfGrant(next, needs), err
	})
}

// check returns why an approval does not count.
func (g approvals) check(is *decision.Grant, needs int, by approver, earlier []approver) error {
	if is.Wanted == 0 {
		return fmt.Errorf("request %s is already approved: %s has %s until %s", is.ID, is.Client, is.Policy, is.Until.UTC().Format(time.RFC3339))
	}
	of, known, name := g.approversOf(is), g.decisions.aliases(), by.recorded(needs)
	if err := of.check(by, is); err != nil {
		return err
	}
	if revoked := known.revocationOf(by); revoked != "" {
		return fmt.Errorf("you (%s) are revoked as %s: another approver has to approve request %s", by, revoked, is.ID)
	}
	for _, other := range earlier {
		if revoked := known.revocationOf(other); revoked != "" {
			return fmt.Errorf("%s has approved request %s and is now revoked as %s: %s has to make the request again", other, is.ID, revoked, is.Client)
		}
	}
	if slices.Contains(is.ApprovedBy, name) {
		return fmt.Errorf("you have already approved request %s, %s: it needs %d different approvers", is.ID, name, needs)
	}
	if i := slices.IndexFunc(is.ApprovedBy, func(other string) bool { return of.same(other, name) }); i >= 0 {
		return fmt.Errorf("%s has approved it, and counts as the same person as you, %s (approvers): someone else has to approve it", is.ApprovedBy[i], name)
	}
	return nil
}

func (g approvals) approversOf(is *decision.Grant) approvers {
	d := g.decisions.daemon
	return approversOf(d.current.Load().config, d.access.Load().Directory, is.GrantName)
}

// Requests implements [proxy.Approving].
func (g approvals) Requests(by *identify.Identity) (list []proxy.RequestState) {
	caller := callerOf(g.decisions.daemon.access.Load().Directory, by)
	for _, one := range g.all() {
		if _, listed := g.approversOf(&one).entry(caller); listed {
			list = append(list, proxy.RequestState(g.statusOf(one)))
		}
	}
	return list
}

// Decide implements [proxy.Approving].
func (g approvals) Decide(ctx context.Context, by *identify.Identity, a proxy.Approval) (proxy.RequestState, error) {
	// Others do not learn which requests there are.
	unknown := refuseGrant(http.StatusForbidden, metav1.StatusReasonForbidden, "there is no such request of which %s is an approver: kuberelay requests lists them", by.Name())
	if !slices.ContainsFunc(g.Requests(by), func(r proxy.RequestState) bool { return r.Request == a.Request }) {
		return proxy.RequestState{}, unknown
	}
	if err := checkReason(a.Reason); err != nil {
		return proxy.RequestState{}, err
	}
	done, err := g.turns.take(ctx, by.Name(), false)
	if err != nil {
		return proxy.RequestState{}, err
	}
	defer done()
	var s admin.GrantStatus
	if a.Deny {
		s, err = g.deny(ctx, a.Request, a.Reason)
	} else {
		s, err = g.approveAs(ctx, a.Request, callerOf(g.decisions.daemon.access.Load().Directory, by))
	}
	g.decisions.daemon.log.Info("approver's request", zap.String("approver", by.Name()), zap.String("request", a.Request), zap.Bool("deny", a.Deny), zap.Error(err))
	switch {
	case errors.Is(err, decision.ErrNotSaved), errors.Is(err, peering.ErrNotSent):
		err = nil // it is in effect here, and the rest is the operators' concern
	case errors.As(err, new(*admin.NotFoundError)):
		err = unknown
	case errors.As(err, new(*admin.InvalidError)):
		err = refuseGrant(http.StatusForbidden, metav1.StatusReasonForbidden, "%v", err)
	}
	return proxy.RequestState(s), err
}

// deny refuses a request, or ends what was granted. The client can read the reason.
func (g approvals) deny(ctx context.Context, id, reason string) (admin.GrantStatus, error) {
	return g.decide(ctx, id, func(is *decision.Grant) (admin.GrantStatus, error) {
		s := statusOfGrant(*is, g.termsOf(is.GrantName).Approvals)
		g.refuse(refusal{id, is.GrantName, reason})
		return s, g.settle(func(s *decision.Store) error { return s.EndGrant(is.GrantName) })
	})
}

// decide calls do with the request that has the ID, while nobody else decides anything.
func (g approvals) decide(ctx context.Context, id string, do func(*decision.Grant) (admin.GrantStatus, error)) (s admin.GrantStatus, err error) {
	if err := g.decisions.deciding.await(ctx, slowDecision); err != nil {
		return s, err
	}
	defer g.decisions.deciding.Unlock()
	g.decisions.followPeers()
	is, err := g.byID(id)
	if err != nil {
		return s, err
	}
	return do(is)
}

func (g *grants) byID(id string) (*decision.Grant, error) {
	if is := g.find(func(one decision.Grant) bool { return one.ID == id }); is != nil {
		return is, nil
	}
	missing := &admin.NotFoundError{Kind: "request", Name: id}
	for _, one := range g.all() {
		missing.Have = append(missing.Have, one.ID)
	}
	return nil, missing
}

// status lists the grants for operators.
func (g *grants) status() []admin.GrantStatus {
	all := g.all()
	list := make([]admin.GrantStatus, 0, len(all))
	for _, one := range all {
		list = append(list, g.statusOf(one))
	}
	return list
}

func (g *grants) statusOf(one decision.Grant) admin.GrantStatus {
	needs := 0
	if terms := g.termsOf(one.GrantName); terms != nil { // else a reload has just removed it
		needs = terms.Approvals
	}
	return statusOfGrant(one, needs)
}

func statusOfGrant(g decision.Grant, needs int) admin.GrantStatus {
	s := admin.GrantStatus{
		Request: g.ID, Client: g.Client, Cluster: g.Cluster, Policy: g.Policy, Reason: g.Reason,
		Since: g.Since, Until: g.Until, Approvals: needs, ApprovedBy: g.ApprovedBy,
	}
	if g.Wanted > 0 {
		s.For = short(g.Wanted)
	}
	return s
}
