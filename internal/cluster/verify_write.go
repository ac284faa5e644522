package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// writeRetryPeriod is how long a write repeats identity checks that fail for a temporary reason.
const writeRetryPeriod = 5 * time.Second

var errUnknownAddress = errors.New("the address is not among the server's known ones")

// verifyWrite implements [upstream.Options.VerifyConn]. It waits until a write may use a member's connection
// to remote that was opened at the given time, or returns why it may not. Reads need no such check, but
// a write to another cluster cannot be undone.
func (c *Cluster) verifyWrite(ctx context.Context, m *member, remote net.Addr, opened time.Time) error {
	for deadline := time.Now().Add(writeRetryPeriod); !m.record.Covers(opened); {
		changed := m.identity.Changed()
		var retry <-chan time.Time
		switch decision, retryAt, reason := c.mayWrite(m, remote, opened); {
		case decision == verify.Allow:
			return nil
		case decision == verify.Wait, decision == verify.StartCheck:
			// A check is running, so wait for its result without a retry timer.
		case decision == verify.CheckLater && !c.hasOtherVerified(m):
			retry = time.After(time.Until(retryAt))
		case errors.Is(reason, hosts.ErrNoGrantAnywhere):
			return httpclient.DeclinedError{Err: reason}
		case retryAt.IsZero(), !time.Now().Before(deadline), c.hasOtherVerified(m):
			return httpclient.DeclinedError{Err: errors.New(
				"no write goes there until it has shown again that it belongs to the cluster: " + reason.Error())}
		default:
			retry = time.After(min(time.Until(retryAt), time.Until(deadline)))
		}
		if !wake.Sleep(ctx, changed, retry) {
			return ctx.Err()
		}
	}
	return nil
}

var writeCheckGuard = guard.At("identity check for a write")

// mayWrite calls [verify.Record.MayWrite] for the address that a member's connection leads to, and
// starts a check if that asks for one.
func (c *Cluster) mayWrite(owner *member, remote net.Addr, opened time.Time) (verify.Decision, time.Time, error) {
	m := c.member(owner.upstream.ID)
	if owner.byName() && owner.proxy == nil { // the connection may lead to any of the name's addresses
		m = cmp.Or(m, c.member(remote.String()))
	}
	if m == nil || m.identity != owner.identity {
		c.names.Wake() // the next DNS lookup may find the address
		return verify.Deny, time.Now().Add(discovery.MinResolveInterval), errUnknownAddress
	}
	decision, retryAt, reason := m.record.MayWrite(opened, time.Now())
	if decision == verify.StartCheck {
		failure := health.IdentityError{}
		err := guard.ErrPanicked
		writeCheckGuard.Go(
			func() { failure, err = c.checkForWrite(m) },
			func() { m.record.EndWriteCheck(failure, err, time.Now()) })
	}
	return decision, retryAt, reason
}

// checkForWrite runs a cluster identity check of a member. It returns the failure of the UID request, if
// any, and the error for writes that are denied.
// The error is never nil: even after a successful check, the verification may have ended again.
func (c *Cluster) checkForWrite(m *member) (health.IdentityError, error) {
	ctx, cancel := context.WithTimeout(context.Background(), silence.Limit)
	defer cancel()
	defer c.tasks.onStop(cancel)()
	// A host reports the UID in its response to a probe. Without a credential, a probe is all that can be sent.
	if c.hosts.upstreams.Is(m.upstream.ID) || m.identity.CredentialFails() {
		r := c.prober.Probe(ctx, m.target(), c.config.Load().HealthCheck.Path, false)
		if hosts.NoGrant(r.Host) {
			return health.IdentityError{}, verify.ErrNoGrant
		}
		return health.IdentityError{Unauthenticated: r.Kind == health.Credential}, cmp.Or(r.Err, health.ErrIdentityUnknown)
	}
	check := m.record.BeginRead(c.isListedHost(m))
	uid, failure, credential := c.readUID(ctx, m)
	check.SetUID(uid, failure, credential, time.Now())
	err := c.finishCheck(m, check)
	if err == nil && uid == "" {
		err = &failure
	}
	switch {
	case errors.Is(err, verify.ErrOtherUID), errors.Is(err, verify.ErrOtherLevel):
		c.closeForeign(m) // a later verification must not cover these connections
	case failure.Withheld:
		err = fmt.Errorf("%w; if the credential has lost the permission to get that namespace, restart kuberelay", err)
	}
	return failure, cmp.Or(err, health.ErrIdentityUnknown)
}

// hasOtherVerified reports whether another member could take a write.
func (c *Cluster) hasOtherVerified(m *member) bool {
	for id, other := range c.members.all() {
		if other.record != m.record && other.verified() && c.group.State(id) < health.Down {
			return true
		}
	}
	return false
}
