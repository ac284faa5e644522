package accesscontrol

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// shared implements the hooks of package forward for a shared listener, which authenticates each client.
type shared struct{ *Request }

func newShared(l *Listener, admitted *forward.Request, c *Caller) *Request {
	r := l.newRequest(admitted)
	s := shared{r}
	r.Permit = s
	r.Sender = s
	r.Reviewer = s
	r.Rules = s
	r.Observer = s
	ctx, end := cancelable.WithCause(r.HTTP.Context())
	r.HTTP = r.HTTP.WithContext(ctx)
	r.flight.End = end
	r.limiter = c.Client.Limiter
	s.setCaller(c)
	if c.Rule == policy.OwnNamespaces {
		s.selectNamespaces()
	}
	return r
}

// setCaller makes the request continue as the given caller.
func (s shared) setCaller(c *Caller) {
	s.Caller = c
	s.Account = forward.Account{
		Key: c.Client.Name, Client: &c.Client.Name, Claim: &c.Grant.Retries, Latencies: &c.Grant.latencies,
	}
	if c.Grant.Caller {
		c.token = clientTokenOf(s.HTTP)
	}
	if c.Grant.KubeconfigUser {
		s.Account = forward.Account{Key: s.listener.Name} // as on a single listener
	}
}

func (s shared) Begin() *forward.Failure {
	s.begin()
	s.unblock = s.UnblockOnEnd()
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

// Check detects a reload or a revocation that happened after the request's access control began.
func (s shared) Check() *flight.EndedError {
	if stale := s.listener.Shared.Stale; stale != nil && stale(s.HTTP) {
		return ErrClientCAReplaced
	}
	if s.Caller.Grant.KubeconfigUser {
		if ended := s.Cluster.Revoked(); ended != nil {
			return ended
		}
	}
	current := s.listener.Shared.Access.Load()
	if current == s.Caller.Access {
		return nil
	}
	current.awaitGroups(s.HTTP.Context(), &s.Caller.Identity, time.Now())
	return current.review(s.Caller, time.Now())
}

// Renew applies the current generation to a stream, including a credential that a reload has
// replaced.
func (s shared) Renew() *flight.EndedError {
	current := s.listener.Shared.Access.Load()
	if current == s.Caller.Access {
		return nil
	}
	caller, ended := current.renew(s.Caller, time.Now())
	if ended != nil {
		return ended
	}
	s.setCaller(caller)
	s.Cluster = caller.Grant.Cluster
	s.flight.Move(s.Cluster, caller)
	return nil
}

func (s shared) AllowsPod() bool {
	get, err := policy.Parse(http.MethodGet, forward.PodPath(s.EscapedPath), "", false)
	return err == nil && s.Caller.Grant.Policy.Decide(&get).Allowed
}

// ErrClientCAReplaced ends a request whose client certificate is no longer trusted.
var ErrClientCAReplaced = &flight.EndedError{Reason: flight.CloseRemoved, Message: "the client CA was replaced"}

func (s shared) NoUpgrade(code int) { s.Fail(forward.Failure{Answer: localreply.NoUpgrade(code)}) }
