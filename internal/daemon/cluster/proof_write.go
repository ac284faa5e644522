package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// The kubeconfig's server may get connections without a proof, so that reads work whenever kubectl's
// would. A write at another cluster cannot be taken back. So once several addresses have shown the
// cluster's UID, a write uses only a connection that is older than the end of its address's latest
// proof. Otherwise it asks for the UID itself, because probes may be rare or get no answer.

const (
	// questionGap is the least time between two such questions to one address.
	questionGap = 500 * time.Millisecond
	// questionsFor is how long a write repeats a question that gets no verdict.
	questionsFor = 5 * time.Second
)

// question is a request for an address's UID, which all waiting writes share.
type question struct {
	began time.Time
	done  chan struct{}
	// These are valid when done is closed.
	failure health.IdentityError
	why     error     // why the address has no proof
	next    time.Time // when it may be asked again; guarded by identity.mu, and zero until then
}

var errUnproved = errors.New("no write goes there until it has shown again that it belongs to the cluster")

// vouch implements [upstream.Options.Vouch] for a member.
func (v *prover) vouch(ctx context.Context, of *member, remote net.Addr, opened time.Time) error {
	why := errors.New("the address is not among the server's known ones")
	for began := time.Now(); !of.proof.covers(opened); {
		var q *question
		if m := v.memberAt(of, remote); m == nil {
			v.cluster.names.early.send()
		} else if m.proof.covers(opened) {
			break
		} else {
			q = v.questionTo(m)
			if covered, err := q.await(ctx, m.proof, opened); covered || err != nil {
				return err
			}
			// An API server whose authorizer is down answers 5xx, and may still serve the client.
			if q.failure.ServerError && !q.began.Before(opened) && !m.proof.isForeign() {
				break
			}
			why = q.why
		}
		if q != nil && q.isFinal() || time.Since(began) >= questionsFor || v.cluster.hasProvedBeside(of) {
			return h1.DeclinedError{Err: fmt.Errorf("%w: %s", errUnproved, why.Error())}
		}
		select {
		case <-time.After(questionGap / 5):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// covers reports whether a write may use a connection that was opened at a time.
func (p *proof) covers(opened time.Time) bool {
	p.identity.mu.Lock()
	defer p.identity.mu.Unlock()
	return !p.identity.shownTwice || p.epoch == p.identity.epoch && !p.foreign && opened.Before(p.until)
}

// memberAt returns the member whose proof counts for a connection of another. A connection by name
// may lead to any of the name's addresses. The result is nil if that is not a member.
func (v *prover) memberAt(of *member, remote net.Addr) *member {
	m := v.cluster.member(of.upstream.ID)
	if of.byName() && of.proxy == nil {
		m = cmp.Or(m, v.cluster.member(remote.String()))
	}
	if m == nil || m.proof.identity != of.proof.identity {
		return nil
	}
	return m
}

// hasProvedBeside reports whether another member could take a write.
func (c *Cluster) hasProvedBeside(m *member) bool {
	for id, other := range c.roster.all() {
		if other.proof != m.proof && other.proof.isHeld() && c.group.State(id) < health.Down {
			return true
		}
	}
	return false
}

// await waits until the question has ended, or until a proof covers a connection: a probe may be faster.
func (q *question) await(ctx context.Context, p *proof, opened time.Time) (covered bool, err error) {
	for !p.covers(opened) {
		select {
		case <-q.done:
			return p.covers(opened), nil
		case <-time.After(questionGap / 5):
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	return true, nil
}

// isFinal reports whether asking again would bring the same answer.
func (q *question) isFinal() bool {
	return q.failure.Withheld || q.failure.Unauthenticated || errors.As(q.why, new(foreignAddressError))
}

var questioning = guard.At("proof for a write")

// questionTo returns the latest question to a member, which it asks first if that is due.
func (v *prover) questionTo(m *member) *question {
	p := m.proof
	p.identity.mu.Lock()
	defer p.identity.mu.Unlock()
	if q := p.question; q != nil && (q.next.IsZero() || time.Now().Before(q.next)) {
		return q
	}
	q := &question{began: time.Now(), done: make(chan struct{}), why: guard.ErrPanicked}
	p.question = q
	e := evidence{losses: p.losses, result: health.Result{Code: p.code}}
	questioning.Go(func() { v.askForWrite(m, q, e) }, func() {
		p.identity.mu.Lock()
		defer p.identity.mu.Unlock()
		q.next = time.Now().Add(max(questionGap, q.failure.RetryAfter))
		close(q.done)
	})
	return q
}

func (v *prover) askForWrite(m *member, q *question, e evidence) {
	c, t := v.cluster, health.Target{ID: m.upstream.ID, URL: m.url, Address: m.address}
	ctx, cancel := context.WithTimeout(context.Background(), silence.Limit)
	defer cancel()
	defer c.tasks.run(func(running context.Context) { <-running.Done(); cancel() })()
	if c.hosts.known.Is(t.ID) { // a host shows the UID in its answer to a probe
		r := v.Probe(ctx, t, c.config.Load().HealthCheck.Path, false)
		q.why, q.failure.Unauthenticated = cmp.Or(r.Err, health.ErrIdentityUnknown), r.Kind == health.Credential
		return
	}
	ctx, done := probeOf(ctx, m)
	defer done()
	v.ask(ctx, t, m.proof, role{}, &e)
	if failure, ok := errors.AsType[*health.IdentityError](e.claim.why); ok {
		q.failure = *failure
	}
	q.why = cmp.Or(v.decide(m, e), e.claim.why, health.ErrIdentityUnknown)
	switch {
	case errors.Is(q.why, errOtherUID):
		c.closeForeign(m) // a later proof must not cover these connections
	case q.failure.Withheld:
		q.why = fmt.Errorf("%w; if the credential has lost the right to get that namespace, restart kuberelay", q.why)
	}
}
