package accesscontrol

import (
	"context"
	"errors"
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The client's grant says with which credential and as which user the cluster is called. The
// client's own authentication and impersonation headers are never copied upstream.

func (s shared) Credentials() forward.Credentials { return s.Caller.credentials() }

func (c *Caller) credentials() forward.Credentials {
	if c.Grant.Caller {
		return c.token
	}
	return c.Grant.Credentials
}

// LeaseAt returns the current lease, which may be newer than the request's if the request was held.
func (s shared) LeaseAt(ctx context.Context, u *upstream.Upstream) (*auth.Lease, error) {
	lease, err := leaseAt(ctx, u, s.Credentials(), s.Caller.Grant.KubeconfigUser)
	if err != nil {
		return nil, err
	}
	switch err := s.Caller.checkImpersonation(ctx, s.Cluster, u.ID); {
	case err == nil:
		return lease, nil
	case errors.Is(err, whoami.ErrIgnored), ctx.Err() != nil:
		return nil, err
	default:
		return nil, forward.TryAnotherError{Err: err}
	}
}

// leaseAt returns the current lease of a credential, if the upstream may get it.
func leaseAt(ctx context.Context, u *upstream.Upstream, of forward.Credentials, own bool) (*auth.Lease, error) {
	lease, err := of.Lease(ctx)
	if err != nil {
		return nil, err
	}
	outdated, insecure := forward.CheckTarget(u, lease, own)
	switch {
	case outdated != nil:
		return nil, forward.TryAnotherError{Err: outdated}
	case insecure != nil:
		return nil, insecure
	}
	return lease, nil
}

func (s shared) Connections(u *upstream.Upstream) *upstream.Connections {
	if s.Caller.Grant.KubeconfigUser {
		return u.Own()
	}
	return u.For(s.Lease)
}

func (s shared) Header(h http.Header, scheme string) (injected bool) {
	header.RebuildShared(h, s.HTTP.Header, s.Lease.Header(), header.SharedOptions{
		As:               s.Caller.As,
		PeerIP:           peerIP(s.HTTP),
		DefaultUserAgent: s.Cluster.UserAgent,
		SchemeHTTP:       scheme == "http",
		Upgrade:          s.Protocol,
	})
	if s.namespaces != nil && s.Target.Verb == "watch" {
		askForReadableEvents(h)
	}
	if s.tunnel.shell != nil {
		s.tunnel.shell.Offer(h)
	}
	if isRulesReview(&s.Caller.Request) {
		askInJSON(h)
	}
	return true
}

// NoCredential returns a failure that reveals neither the credential's name nor the output of its
// source. The log and the request's audit event have the name and the cause.
func (s shared) NoCredential(err error, uncertain bool) *forward.Failure {
	if errors.Is(err, forward.ErrPlainHTTP) {
		a := localreply.Credential("a credential of this listener is not sent to an API server over plain HTTP" +
			localreply.LookUp(s.auditedID()))
		a.RetryAfter = 0 // the same request would fail again
		return &forward.Failure{Answer: a, Cause: err, Refused: forward.RefusedCredential}
	}
	if ended := flight.Ended(s.HTTP.Context()); ended != nil {
		return forward.FailureEnded(ended)
	}
	if errors.Is(err, whoami.ErrIgnored) {
		if uncertain {
			return &forward.Failure{Answer: localreply.BadGateway(err.Error()), Cause: err}
		}
		return ignoredImpersonation(err)
	}
	s.logUnavailable(err)
	reason := string(unavailable.ReasonOf(err))
	detail := "cannot obtain a credential of this listener: the one that kuberelay uses for you " + reason +
		localreply.AskOperator(s.auditedID())
	if uncertain {
		return &forward.Failure{Answer: localreply.BadGateway(detail), Cause: err}
	}
	if s.Caller.Grant.KubeconfigUser {
		return single(s).NoCredential(err, false)
	}
	a := localreply.Credential(detail)
	if _, lasts := errors.AsType[permanentError](err); lasts {
		a.RetryAfter = 0
		s.Caller.adviseRenewal(&a, reason, s.auditedID())
	}
	return &forward.Failure{Answer: a, Cause: err, Refused: forward.RefusedCredential}
}

// credentialError returns the details for operators if err says that the grant's configured credential is
// unavailable, and otherwise "".
func (s shared) credentialError(err error) string {
	cause, ok := errors.AsType[*auth.UnavailableError](err)
	if !ok || s.Caller.Grant.KubeconfigUser {
		return ""
	}
	return cause.Error()
}

func (s shared) logUnavailable(err error) {
	cause := s.credentialError(err)
	if cause == "" || s.HTTP.Context().Err() != nil { // a client may leave during a fetch that succeeds
		return
	}
	credential := s.Caller.Grant.Credential
	if _, due := s.listener.refusals.Due("unavailable "+credential, time.Now()); due {
		s.listener.Log.Warn("requests fail because a credential is unavailable",
			zap.String("credential", credential), zap.String("client", s.Caller.Client.Name),
			zap.String("audit-id", s.AuditID), zap.String("reason", cause))
	}
}

var errRefusedCredential = errors.New("the API server refuses the credential")

// RefusedCredential replaces the API server's 401, because the client would think that its own
// credential was refused.
func (s shared) RefusedCredential() *forward.Failure { return s.refusedCredentialOf(s.Caller) }

func (s shared) refusedCredentialOf(c *Caller) *forward.Failure {
	if c.Grant.Caller || c.Grant.KubeconfigUser {
		return nil // the 401 is about the client's own credential
	}
	if _, due := s.listener.refusals.Due(c.Grant.Credential, time.Now()); due {
		// Throttled, or every request would write a line.
		s.listener.Log.Warn("the API server refuses a credential, and there is no newer one",
			zap.String("cluster", s.Cluster.Name), zap.String("upstream", s.Result.Upstream),
			zap.String("credential", c.Grant.Credential), zap.String("client", c.Client.Name))
	}
	a := localreply.RefusedCredential(s.auditedID())
	c.adviseRenewal(&a, "has expired or was revoked", s.auditedID())
	return &forward.Failure{Answer: a, Cause: errRefusedCredential, Refused: forward.RefusedCredential}
}

// adviseRenewal replaces the message of a failure if kuberelay users add has stored the credential.
func (c *Caller) adviseRenewal(a *localreply.Status, problem, auditID string) {
	if c.usesStoredCredential() {
		a.Message = "the credential that kuberelay stores for you " + problem + localreply.LookUp(auditID) +
			": " + c.renewalAdvice()
	}
}

// clientToken provides the token that a client has sent itself, and with which its identity was
// verified. A request has only one lease, because leases are compared with ==.
type clientToken struct{ lease *auth.Lease }

func clientTokenOf(r *http.Request) clientToken {
	if token := identify.TokenOf(r.Header); token != "" {
		return clientToken{auth.CallerLease(token)}
	}
	return clientToken{}
}

var errNoToken = errors.New("the client was not authenticated by a token that the cluster could accept")

// Lease implements [forward.Credentials].
func (c clientToken) Lease(context.Context) (*auth.Lease, error) {
	if c.lease == nil {
		return nil, errNoToken
	}
	return c.lease, nil
}

// Refused implements [forward.Credentials]. The client has no newer token.
func (clientToken) Refused(context.Context, *auth.Lease) (*auth.Lease, error) {
	return nil, auth.ErrNoNewerCredential
}
