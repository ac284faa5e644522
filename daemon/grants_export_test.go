package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/grant"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// ApproveAs approves a request as an operator whom the system does not have: tests run as one
// user.
func (d *Daemon) ApproveAs(request, operator string) error {
	_, err := d.decisions.grants.ApproveAs(context.Background(), request, grant.Approver{Name: operator})
	return err
}

// ApproveBy approves a request as the process of a user does.
func (d *Daemon) ApproveBy(request string, by admin.Operator) error {
	_, err := d.decisions.grants.Approve(context.Background(), request, by)
	return err
}

// Unsent are the decisions that are kept for peers, also without gossip.
func (d *Daemon) Unsent() []gossip.Decision { return d.decisions.store.Snapshot().Pending }

// RequestAs requests a client's only grant at a cluster.
func (d *Daemon) RequestAs(ctx context.Context, client, cluster string) (accesscontrol.GrantState, error) {
	return d.decisions.grants.RequestGrant(ctx, client, cluster, accesscontrol.GrantRequest{Reason: "x"})
}

// Order revokes or lifts as the processes of users do.
func (d *Daemon) Order(o admin.RevokeOrder) error {
	o.Record = func() error { return nil }
	_, err := d.decisions.revocations.Order(context.Background(), o)
	return err
}

// Unapprove has a granted request wait for approvals again, as a decision of a peer could.
func (d *Daemon) Unapprove(request string) error {
	return d.changeGrant(request, func(i *gossip.Decision) { i.Wanted, i.ApprovedBy = time.Hour, "" })
}

// ExpireAt shortens an active grant, so that a test need not race against a short one.
func (d *Daemon) ExpireAt(request string, at time.Time) error {
	return d.changeGrant(request, func(i *gossip.Decision) { i.Until = at })
}

func (d *Daemon) changeGrant(request string, change func(*gossip.Decision)) error {
	return d.decisions.enforcer.Decide(context.Background(), func() error {
		for _, i := range d.decisions.store.Snapshot().Grants() {
			if i.Request == request {
				change(&i)
				return errors.Join(d.decisions.store.Grant(i), d.decisions.enforcer.Commit())
			}
		}
		return errors.New("there is no such request")
	})
}

// HoldDecisions keeps decisions from being made until release is called.
func (d *Daemon) HoldDecisions() (release func()) {
	held, released := make(chan struct{}), make(chan struct{})
	go func() {
		_ = d.decisions.enforcer.Decide(context.Background(), func() error {
			close(held)
			<-released
			return nil
		})
	}()
	<-held
	return func() { close(released) }
}
