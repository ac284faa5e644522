package forward

import (
	"context"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// An upstream may be another kuberelay host, which fails over between its own API servers. This
// file implements both sides of the hop between a proxy and such a host. Package hosts defines the
// protocol.

// The outcomes of responses that a host generates itself.
var (
	outcomeHostUnprocessed = outcome{
		label: "unprocessed", breaker: balancer.Neutral, observe: health.RequestFailed, retry: retryAll, free: true,
	}
	// The host has already held the request, because no other host was left. Holding it here too
	// would double the wait.
	outcomeHostHeld = outcome{
		label: "unprocessed", breaker: balancer.Neutral, observe: health.RequestFailed, retry: retryAll, free: true,
		held: true,
	}
	// A host that is cut off fails all its requests at once. No retry budget is large enough for
	// that, so these retries are free.
	outcomeHostBadGateway = outcome{
		label: "unavailable", breaker: balancer.Neutral, observe: health.RequestFailed, retry: retrySafe, free: true,
		failover: true,
	}
)

// serverPath returns the prefix that is put before the request's path at an upstream.
func (r *Request) serverPath(u *upstream.Upstream) string {
	if r.Listener.AppendServerPath || hosts.NeedsServerPath(u.Path, r.EscapedPath) {
		return u.Path
	}
	return ""
}

// announceAttempt adds the header that tells a host how much retrying and waiting it should do for
// the prepared request.
func (x *exchange) announceAttempt(u *upstream.Upstream) {
	out := &x.out
	if !x.Cluster.Hosts.Is(u.ID) && !out.attempt.FailsOver {
		return
	}
	out.attempt = hosts.Attempt{
		FailsOver: true,
		Again:     x.retry.retries > 0 || x.retry.maybeProcessed,
		Others:    x.Cluster.Pool.Eligible() > len(x.retry.avoid.ids(byBalancer))+1,
	}
	if x.Resumable {
		x.stream = x.stream.Next()
		out.attempt.Stream = x.stream
	}
	out.request.Header = out.request.Header.Clone() // an abandoned attempt may still read the old header
	out.request.Header[hosts.AttemptHeader] = []string{out.attempt.String()}
}

// classifyHostError returns the outcome of a 502 or 503 that a host has generated itself, and false for any
// other response. The header that marks such a response is trusted only from hosts, because only a
// host removes that header from the responses of pods and webhooks.
func (x *exchange) classifyHostError(resp *http.Response) (o outcome, own bool) {
	if resp.StatusCode < http.StatusBadGateway || len(resp.Header[hosts.OwnAnswerHeader]) == 0 ||
		!x.Cluster.Hosts.Is(x.attempt.ID()) {
		return outcome{}, false
	}
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable && x.out.attempt.Others:
		return outcomeHostUnprocessed, true
	case resp.StatusCode == http.StatusServiceUnavailable, hosts.IsRefusedCredential(resp.StatusCode, peekBody(resp)):
		return outcomeHostHeld, true
	case x.retry.repeats < maxRepeats:
		return outcomeHostBadGateway, true
	}
	return outcomeServerError, true
}

// hostFailed reports whether the current attempt's response is a host's own, for a failure that is not the client's
// fault. A webhook can give its 403 any cause, but that response has a flow schema.
func (x *exchange) hostFailed() bool {
	resp := x.attempt.resp
	if resp.StatusCode < http.StatusForbidden || !x.Cluster.Hosts.Is(x.attempt.ID()) {
		return false
	}
	if len(resp.Header[hosts.OwnAnswerHeader]) > 0 {
		return true
	}
	if resp.StatusCode != http.StatusForbidden || len(resp.Header[flowSchemaHeader]) > 0 {
		return false
	}
	cancel := x.attempt.cancel
	defer timeoutGuard.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	return hosts.HasCredentialCause(peekBody(resp))
}

// downstreamAttempt returns what a kuberelay proxy in front of this host has announced about its own
// retries. It is zero once a stream has begun, because the proxy can then no longer send the request
// elsewhere.
func (r *Request) downstreamAttempt() hosts.Attempt {
	if r.responseBegun {
		return hosts.Attempt{}
	}
	return r.Asked
}

// noteRevocation checks whether a 401 for the injected credential is a host's notice of a
// revocation. If so, and if there are other upstreams, the request is not retried with a newer
// credential, because the retry might reach a host that has not heard of the revocation yet.
func (x *exchange) noteRevocation(resp *http.Response) {
	if x.Cluster.Hosts.IsRevocation(x.attempt.ID(), resp.StatusCode, peekBody(resp)) {
		x.retry.renewed = x.retry.renewed || len(x.Cluster.Pool.Status()) > 1
		x.revokedAt(x.attempt.ID())
	}
}

func (r *Request) revokedAt(id string) {
	if r.Account.Client == nil { // a shared listener's clients do not use the cluster's own credential
		r.Cluster.Hosts.Revoked(id)
	}
}

// Revoked returns an error if one of several hosts refuses the cluster's own credential as revoked.
// The credential is not sent to any host then. Otherwise Revoked returns nil.
func (c *Cluster) Revoked() *flight.EndedError {
	id := c.Hosts.Revoker()
	if id == "" {
		return nil
	}
	if all := c.Pool.Status(); len(all) == 1 && all[0].ID == id { // the only host can refuse the request itself
		return nil
	}
	c.Health.Observe(id, health.RequestFailed, nil) // a probe finds out when the revocation is lifted
	return revokedBy(id)
}

func revokedBy(id string) *flight.EndedError {
	return &flight.EndedError{
		Reason: flight.CloseRevoked, Message: "the host " + id + " says that " + hosts.RevokedMessage,
	}
}

// revocationTimeout is how long a host may take to say why it has ended a stream.
const revocationTimeout = 2 * time.Second

// Revoked asks the host that has just ended the stream whether it has revoked the stream's
// credential, or no longer allows the stream. The request is needed because the end of a stream
// carries no reason. Revoked returns nil if the host still allows the stream, if the host does not
// respond, or if the upstreams are API servers.
func (s *Source) Revoked(ctx context.Context) *flight.EndedError {
	x := &s.x
	if !x.Cluster.Hosts.Any() || x.Lease == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, revocationTimeout)
	defer cancel()
	u := x.attempt.Value()
	if !slices.ContainsFunc(x.Cluster.Pool.Status(), func(m balancer.MemberStatus) bool { return m.ID == u.ID }) {
		return nil // an operator has removed the host
	}
	request := httpclient.Request{Method: http.MethodGet, Target: u.Path + hosts.Path, Host: u.URL.Host, Header: http.Header{}}
	injected := x.Sender.Header(request.Header, u.URL.Scheme)
	delete(request.Header, "Accept-Encoding")
	stream := x.serverPath(u) + x.EscapedPath + "?" + x.HTTP.URL.RawQuery // [Source.Trim] has cleared x.out
	request.Header.Set(hosts.StreamHeader, stream)
	resp, err := x.Sender.Connections(u).Do(ctx, &request)
	if err != nil && classifyError(ctx, err) == outcomeStaleConn {
		request.Fresh = true
		resp, err = x.Sender.Connections(u).Do(ctx, &request)
	}
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, peekLimit)) // a partial body is not taken for a revocation
	if hosts.IsDenial(resp.StatusCode, body) {
		return &flight.EndedError{
			Reason: flight.ClosePolicy, Message: "the host " + u.ID + " says that " + hosts.DeniedMessage,
		}
	}
	if !hosts.IsRevocation(resp.StatusCode, body) {
		return nil
	}
	if injected {
		x.revokedAt(u.ID)
	}
	return revokedBy(u.ID)
}
