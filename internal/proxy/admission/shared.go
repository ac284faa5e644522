package admission

import (
	"context"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// shared has the rules of a listener that tells its clients apart.
type shared struct{ *Request }

func newShared(l *Listener, admitted *forward.Request, c *Caller) *Request {
	r := l.newRequest(admitted)
	s := shared{r}
	r.Permit, r.Sender, r.Reviewer, r.Rules, r.Observer = s, s, s, s, s
	ctx, end := cancelable.WithCause(r.HTTP.Context())
	r.HTTP, r.flight.End, r.limiter = r.HTTP.WithContext(ctx), end, c.Client.Limiter
	s.setCaller(c)
	if c.Rule == policy.OwnNamespaces {
		s.selectNamespaces()
	}
	return r
}

// setCaller makes the request continue as the given caller.
func (s shared) setCaller(c *Caller) {
	s.Caller = c
	s.Account = forward.Account{Key: c.Client.Name, Client: &c.Client.Name, Claim: &c.Grant.Retries, Latencies: &c.Grant.latencies}
	if c.Grant.Caller {
		c.token = clientTokenOf(s.HTTP)
	}
	if c.Grant.KubeconfigUser {
		s.Account = forward.Account{Key: s.listener.Name} // as on a single listener
	}
}

func (s shared) Begin() *forward.Failure {
	s.begin()
	s.unblock = s.unblockOnEnd()
	if refused := s.tunnel.begin(s); refused != nil {
		return refused
	}
	return s.auditReceived()
}

func (s shared) Answered() {
	s.rememberContainers()
	s.auditStarted()
}

func (s shared) End() {
	defer s.recycle()
	defer s.limiter.Done(limitKind(&s.Request.Request))
	defer s.flight.End(nil)
	s.namespaces.end()
	if s.unblock != nil {
		s.unblock()
	}
	var annotations []audit.Annotation
	defer func() {
		if s.finish() {
			s.auditComplete(annotations)
			s.listener.Observer.End(s.Request)
		}
	}()
	annotations = s.tunnel.end(s) // before finish: a shutdown waits only while the registry has the request
}

// Check detects a reload or a revocation that happened after the request's admission began.
func (s shared) Check() *flight.EndedError {
	if stale := s.listener.Shared.Stale; stale != nil && stale(s.HTTP) {
		return errAuthorityReplaced
	}
	if s.Caller.Grant.KubeconfigUser {
		if ended := s.Cluster.Revoked(); ended != nil {
			return ended
		}
	}
	now := s.listener.Shared.Access.Load()
	if now == s.Caller.Access {
		return nil
	}
	return now.review(s.Caller, time.Now())
}

// Renew applies the current generation to a stream, including a credential that a reload has
// replaced.
func (s shared) Renew() *flight.EndedError {
	now := s.listener.Shared.Access.Load()
	if now == s.Caller.Access {
		return nil
	}
	caller, ended := now.renew(s.Caller, time.Now())
	if ended != nil {
		return ended
	}
	s.setCaller(caller)
	s.Cluster = caller.Grant.Cluster
	s.flight.Move(s.Cluster, caller)
	return nil
}

var errAuthorityReplaced = &flight.EndedError{Reason: flight.CloseRemoved, Message: "the authority of clients' certificates was replaced"}

// unblockOnEnd makes sure that ending the request interrupts a blocked write or read, when the
// client does not read its response or does not send its body. The caller calls release when the
// request is over.
func (s shared) unblockOnEnd() (release func()) {
	control := http.NewResponseController(s.Writer)
	done := make(chan struct{})
	stop := guard.OnDoneWith(s.HTTP.Context(), unblocking, clientConn.unblock, clientConn{control, s.HTTP.ContentLength != 0, done})
	return func() {
		if !stop() {
			<-done
			_ = control.SetWriteDeadline(time.Time{}) // fails on a closed connection
		}
	}
}

// clientConn controls the deadlines of a request's connection to its client.
type clientConn struct {
	control *http.ResponseController
	sends   bool
	done    chan struct{} // closed when the deadlines are set
}

var unblocking = guard.At("request end")

func (u clientConn) unblock(ctx context.Context) {
	defer close(u.done) // also after a panic, because the request's goroutine waits for done
	if flight.Ended(ctx) != nil {
		// An error means that the connection is hijacked, and then the tunnel closes it.
		_ = u.control.SetWriteDeadline(time.Now().Add(forward.CloseTimeout))
		if u.sends {
			_ = u.control.SetReadDeadline(time.Now())
		}
	}
}

func (s shared) NoUpgrade(code int) { s.Fail(forward.Failure{Answer: answer.NoUpgrade(code)}) }
