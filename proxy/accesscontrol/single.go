package accesscontrol

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"net/http"
	"strconv"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// single implements the hooks of package forward with the rules of kubectl proxy: anyone who reaches the
// listener uses the kubeconfig's credential, unless they send their own.
type single struct{ *Request }

func newSingle(l *Listener, admitted *forward.Request) *Request {
	r := l.newRequest(admitted)
	s := single{r}
	r.Permit = s
	r.Sender = s
	r.Rules = s
	r.Observer = s
	// The balancer sees one identity for everyone who uses the listener's credential, and
	// another for each credential that a client has brought.
	r.Account.Key = l.Name
	if own := r.HTTP.Header["Authorization"]; len(own) > 0 && own[0] != "" {
		r.Account.Key = strconv.FormatUint(maphash.String(keySeed, own[0]), 16)
	}
	return r
}

var keySeed = maphash.MakeSeed()

func (s single) Begin() *forward.Failure {
	s.begin()
	return nil
}

func (single) Answered() {}

func (s single) End() {
	if s.finish() {
		s.listener.Observer.End(s.Request)
	}
	s.recycle()
}

func (s single) Check() *flight.EndedError {
	if ended := s.listener.retired.Load(); ended != nil {
		return ended
	}
	if current := s.listener.Current(); current != s.listener && current.rejectsOpen(&s.flight.Request) {
		return errFilterRejects
	}
	return s.revoked()
}

// revoked keeps the listener's credential from being sent to other hosts while one host refuses it
// as revoked.
func (s single) revoked() *flight.EndedError {
	if s.Account.Key != s.listener.Name { // the client has sent its own credential
		return nil
	}
	return s.Cluster.Revoked()
}

// Renew applies the latest reload of the listener to a stream.
func (s single) Renew() *flight.EndedError {
	current := s.listener.Current()
	if ended := current.retired.Load(); ended != nil {
		return ended
	}
	if current != s.listener && !s.servedBy(current) {
		return errNotServed
	}
	s.Lease = nil // the lease may have expired, or belong to the previous cluster
	if current.Cluster != s.Cluster {
		s.Cluster = current.Cluster
		s.flight.Move(s.Cluster, nil)
	}
	return s.revoked()
}

func (s single) AllowsPod() bool {
	log := &s.flight.Request
	return s.listener.Current().brokenRule(log.Method, forward.PodPath(log.Path), log.Host) == ""
}

var errNotServed = &flight.EndedError{Reason: flight.CloseReload, Message: "the listener no longer serves the request"}

// servedBy reports whether a listener of a later generation would treat the request as the original
// listener did.
func (s single) servedBy(l *Listener) bool {
	before := s.listener
	return l.Shared == nil && l.Cluster.Name == before.Cluster.Name &&
		l.APIPrefix == before.APIPrefix && l.AppendServerPath == before.AppendServerPath &&
		!l.rejectsOpen(&s.flight.Request)
}

func (s single) Credentials() forward.Credentials { return s.Cluster.Credentials }

// LeaseAt returns the request's lease if the upstream may get it, and otherwise the current one.
func (s single) LeaseAt(ctx context.Context, u *upstream.Upstream) (*auth.Lease, error) {
	if s.Lease != nil && cmp.Or(forward.CheckTarget(u, s.Lease, true)) == nil {
		return s.Lease, nil
	}
	return leaseAt(ctx, u, s.Cluster.Credentials, true)
}

func (single) Connections(u *upstream.Upstream) *upstream.Connections { return u.Own() }

func (s single) Header(h http.Header, scheme string) (injected bool) {
	injected = header.Rebuild(h, s.HTTP.Header, s.Lease.Header(), header.Options{
		PeerIP:           peerIP(s.HTTP),
		Upgrade:          s.Protocol != "",
		DefaultUserAgent: s.Cluster.UserAgent,
		SchemeHTTP:       scheme == "http",
	})
	if s.Protocol != "" { // if the client offered several protocols, send only the one that was checked
		h["Upgrade"] = []string{s.Protocol}
	}
	return injected
}

// permanentError is a failure to obtain a credential that retrying will not fix.
type permanentError interface {
	error
	// Advice says what has failed and what to do. It may be empty.
	Advice() string
}

func (single) NoCredential(err error, maybeProcessed bool) *forward.Failure {
	const prefix = "cannot obtain the cluster's credential: "
	if maybeProcessed {
		return &forward.Failure{Answer: localreply.BadGateway(prefix + err.Error()), Cause: err}
	}
	a := localreply.Credential(prefix + err.Error())
	if lasting, ok := errors.AsType[permanentError](err); ok {
		a.Message = prefix + cmp.Or(lasting.Advice(), err.Error())
		a.RetryAfter = 0 // kubectl would repeat each request ten times before it shows the message
	}
	return &forward.Failure{Answer: a, Cause: err}
}

func (single) RefusedCredential() *forward.Failure { return nil }

func (single) Switched(http.Header) (forward.Tap, *forward.Failure) { return nil, nil }

// NoUpgrade sends the same response as kubectl proxy. A redirect is neither followed nor passed on,
// because it would take the credential elsewhere.
func (s single) NoUpgrade(code int) {
	s.Result.Code = http.StatusInternalServerError
	http.Error(s.Writer, fmt.Sprintf("invalid upgrade response: status code %d", code), s.Result.Code)
}

func (single) Redirect(http.Header, forward.Origin) bool { return true }
