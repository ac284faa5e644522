package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// verifiedDial returns a dial func whose connections lead to the cluster. It opens every connection
// for clients, for kuberelay's own requests and for peers, so neither a health state nor a peer's
// observation can send a request to an address that package verify denies.
func (c *Cluster) verifiedDial(m *member, dial httpclient.DialFunc) httpclient.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		// Fail early if possible, because a dial may take seconds.
		if _, err := c.mayDial(m, new(verify.Dial)); err != nil {
			return nil, httpclient.DeclinedError{Err: err}
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		// Ask again, because another process may have taken over the address during the dial.
		if err := c.awaitDialAllowed(ctx, m); err != nil {
			conn.Close()
			return nil, httpclient.DeclinedError{Err: err}
		}
		return conn, nil
	}
}

// errAwaitsVerification is in the error of a dial whose timeout says nothing about the server's health.
var errAwaitsVerification = errors.New("not yet verified to belong to the cluster")

// deniedDialError is the error of the cluster identity check that has made a dial fail.
type deniedDialError struct{ error }

func (e deniedDialError) Unwrap() error { return e.error }

// awaitDialAllowed waits until a new connection to the member may be used, or returns why it may not.
func (c *Cluster) awaitDialAllowed(ctx context.Context, m *member) error {
	for dial := new(verify.Dial); ; {
		changed := m.identity.Changed()
		if allowed, denied := c.mayDial(m, dial); allowed || denied != nil {
			return denied
		}
		if !wake.Sleep(ctx, changed, nil) {
			return fmt.Errorf("%w: %w", errAwaitsVerification, context.Cause(ctx))
		}
	}
}

// mayDial reports whether a new connection to the member may be used, and triggers a probe if the
// decision needs one. It returns false and a nil error while the decision is pending.
func (c *Cluster) mayDial(m *member, d *verify.Dial) (allowed bool, denied error) {
	if m.verified() {
		return true, nil
	}
	d.Unresponsive = c.group.LastResort(m.upstream.ID)
	d.PrimaryUsable = slices.ContainsFunc(c.pool.Status(), func(s balancer.MemberStatus) bool {
		other := c.member(s.ID)
		return other != nil && other.primary() && !s.Draining && !other.foreign()
	})
	decision, denied := m.record.MayDial(d, time.Now())
	if decision == verify.StartCheck {
		c.group.ProbeNow(m.upstream.ID)
	}
	if denied != nil {
		denied = deniedDialError{denied}
	}
	return decision == verify.Allow, denied
}
