package daemon

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/proxy"
)

// ApproveAs approves a request as an operator whom the system does not have: tests run as one
// user.
func (d *Daemon) ApproveAs(request, operator string) error {
	_, err := approvals{&d.decisions.grants}.approveAs(context.Background(), request, approver{Operator: identify.Operator{Name: operator}})
	return err
}

// ApproveBy approves a request as the process of a user does.
func (d *Daemon) ApproveBy(request string, by admin.Operator) error {
	_, err := approvals{&d.decisions.grants}.approve(context.Background(), request, by)
	return err
}

// Unapprove has a granted request wait for approvals again, as a decision of a peer could.
func (d *Daemon) Unapprove(request string) error {
	g := &d.decisions.grants
	g.decisions.deciding.Lock()
	defer g.decisions.deciding.Unlock()
	is, err := g.byID(request)
	if err != nil {
		return err
	}
	next := *is
	next.Wanted, next.ApprovedBy = time.Hour, nil
	return g.settle(func(s *decision.Store) error { return s.Grant(next) })
}

// HoldDecisions keeps decisions from being made until release is called.
func (d *Daemon) HoldDecisions() (release func()) {
	d.decisions.deciding.Lock()
	return d.decisions.deciding.Unlock
}

// Unsent are the decisions that are kept for peers, also without gossip.
func (d *Daemon) Unsent() []gossip.Intent { return d.decisions.store.Snapshot().Pending }

// RequestAs requests a client's only grant at a cluster.
func (d *Daemon) RequestAs(ctx context.Context, client, cluster string) (proxy.GrantState, error) {
	return d.decisions.grants.RequestGrant(ctx, client, cluster, proxy.GrantRequest{Reason: "x"})
}

// Order revokes or lifts as the processes of users do.
func (d *Daemon) Order(o admin.RevokeOrder) error {
	o.Record = permitted
	_, err := d.decisions.order(context.Background(), o)
	return err
}
