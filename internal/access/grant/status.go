package grant

import (
	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Grants implements [accesscontrol.Granting].
func (s *Service) Grants(client, cluster string) (states []accesscontrol.GrantState) {
	for _, t := range s.offers().to(client) {
		if t.cluster == cluster {
			states = append(states, s.clientView(client, t))
		}
	}
	return states
}

// clientView returns a requestable grant as its client sees it.
func (s *Service) clientView(client string, t terms) accesscontrol.GrantState {
	name := decision.GrantName{Client: client, Cluster: t.cluster, Policy: t.policy}
	view := accesscontrol.GrantState{Cluster: t.cluster, Policy: t.policy, MaxFor: message.Duration(t.MaxFor), Approvals: t.Approvals}
	switch g := byName(s.all(), name); {
	case g == nil:
		last := s.refusals.last(func(r refusal) bool { return r.name == name })
		view.Denied = last.request
		view.DeniedReason = last.reason
	case g.State == Pending:
		view.Request = g.ID
		view.ApprovedBy = g.ApprovedBy
		view.For = message.Duration(g.Wanted)
	default:
		view.Request = g.ID
		view.ApprovedBy = g.ApprovedBy
		view.Until = g.Until
	}
	return view
}

// Requests implements [accesscontrol.Approving].
func (s *Service) Requests(by *identify.Identity) (list []accesscontrol.RequestState) {
	caller := callerOf(s.directory(), by)
	for _, g := range s.withSuspended() {
		if _, listed := s.approversOf(&g).entry(caller); listed {
			list = append(list, accesscontrol.RequestState(s.operatorView(g)))
		}
	}
	return list
}

// Status lists the pending and active grants for operators, oldest first.
func (s *Service) Status() []admin.GrantStatus {
	current, _ := s.StatusWithSuspended()
	return current
}

// StatusWithSuspended is like [Service.Status], and also lists the grants that are suspended at the same moment.
func (s *Service) StatusWithSuspended() (current, suspended []admin.GrantStatus) {
	for _, g := range s.withSuspended() {
		if g.State == Suspended {
			suspended = append(suspended, s.operatorView(g))
		} else {
			current = append(current, s.operatorView(g))
		}
	}
	return current, suspended
}

// operatorView returns a grant as operators and approvers see it.
func (s *Service) operatorView(g Grant) admin.GrantStatus {
	t, _ := s.offers().find(g.GrantName)
	view := admin.GrantStatus{
		Request: g.ID, Client: g.Client, Cluster: g.Cluster, Policy: g.Policy, Reason: g.Reason,
		Since: g.Since, Until: g.Until, Approvals: t.Approvals, ApprovedBy: g.ApprovedBy, Suspended: g.State == Suspended,
	}
	if g.State == Pending {
		view.For = message.Duration(g.Wanted)
	}
	return view
}
