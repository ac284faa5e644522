package forward

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// An upstream may be another kuberelay host, which has API servers of its own to fail over between.
// This file has both ends of that hop: see package hosts.

// The lines of the outcome table for a host's own answers.
var (
	verdictHostUnsent = verdict{outcome: "unprocessed", breaker: balancer.Neutral, observe: ObserveDoubt, resend: resendAny, free: true}
	// The host has held the request, as no other host was left: holding it here would double the wait.
	verdictHostHeld = verdict{outcome: "unprocessed", breaker: balancer.Neutral, observe: ObserveDoubt, resend: resendAny, free: true, held: true}
	// A host that is cut off gives up all its requests at once, which no budget allows for.
	verdictHostLost = verdict{outcome: "unavailable", breaker: balancer.Neutral, observe: ObserveDoubt, resend: resendSafe, free: true, late: true}
)

// serverPath returns what precedes the request's path at an upstream.
func (x *exchange) serverPath(u *upstream.Upstream) string {
	if x.Listener.AppendServerPath || hosts.NeedsServerPath(u.Path, x.EscapedPath) {
		return u.Path
	}
	return ""
}

// announceAttempt tells a host how much to do for the prepared request.
func announceAttempt(x *exchange, u *upstream.Upstream) {
	out := &x.out
	if !x.Cluster.Hosts.Is(u.ID) && !out.attempt.FailsOver {
		return
	}
	out.attempt = hosts.Attempt{
		FailsOver: true,
		Again:     x.tries.charged > 0 || x.tries.uncertain,
		Others:    x.Cluster.Pool.Eligible() > len(x.tries.tried)+1,
	}
	out.request.Header = out.request.Header.Clone() // an attempt that was left behind may still read the other
	out.request.Header[hosts.AttemptHeader] = []string{out.attempt.String()}
}

// judgeHost returns the verdict on a 502 or 503 that a host has given itself. Only a host removes
// the mark from what a pod or a webhook answers, so no other upstream's mark counts.
func judgeHost(x *exchange, resp *http.Response) (v verdict, own bool) {
	if resp.StatusCode < http.StatusBadGateway || len(resp.Header[hosts.OwnAnswerHeader]) == 0 || !x.Cluster.Hosts.Is(x.at.ID()) {
		return verdict{}, false
	}
	switch {
	case resp.StatusCode == http.StatusServiceUnavailable && x.out.attempt.Others:
		return verdictHostUnsent, true
	case resp.StatusCode == http.StatusServiceUnavailable:
		return verdictHostHeld, true
	case x.tries.moves < maxMoves:
		return verdictHostLost, true
	}
	return verdictServerError, true
}

// asked is what the request's own client has asked of this host. Once a stream has begun, its client
// can no longer take it elsewhere.
func asked(x *exchange) hosts.Attempt {
	if x.Result.Code != 0 {
		return hosts.Attempt{}
	}
	return x.Asked
}

// noteRevocation takes in a 401 for the injected credential. A revoked client does not try a newer
// credential, with which the request might go to a host that has not heard yet.
func noteRevocation(x *exchange, resp *http.Response) {
	if x.Cluster.Hosts.IsRevocation(x.at.ID(), resp.StatusCode, peekBody(resp)) {
		x.tries.renewed = x.tries.renewed || len(x.Cluster.Pool.Status()) > 1
		revokedAt(x, x.at.ID())
	}
}

func revokedAt(x *exchange, id string) {
	if x.Account.Client == nil { // a shared listener's clients do not use the cluster's own credential
		x.Cluster.Hosts.Revoked(id)
	}
}

// Revoked returns why the cluster's own credential is not sent anywhere: one of several hosts
// refuses it as revoked. It is nil otherwise.
func (c *Cluster) Revoked() *flight.EndedError {
	id := c.Hosts.Revoker()
	if id == "" {
		return nil
	}
	if all := c.Pool.Status(); len(all) == 1 && all[0].ID == id { // a lone host can say so itself
		return nil
	}
	if f := c.Hooks.Observe; f != nil {
		f(id, ObserveDoubt, nil) // the probe finds out when that is over
	}
	return revokedBy(id)
}

func revokedBy(id string) *flight.EndedError {
	return &flight.EndedError{Reason: flight.CloseRevoked, Message: "the host " + id + " says that " + hosts.RevokedMessage}
}

// revocationTimeout is how long a host may take to say why it has ended a stream.
const revocationTimeout = 2 * time.Second

// Revoked asks the host that has just ended the stream whether it has revoked the stream's
// credential, or no longer allows the stream: the end of a stream cannot say why. It returns nil if
// not, if the host does not answer, and if the upstreams are API servers.
func (s *Source) Revoked(ctx context.Context) *flight.EndedError {
	x := &s.x
	if !x.Cluster.Hosts.Any() || x.Lease == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, revocationTimeout)
	defer cancel()
	u := x.at.Value()
	request := h1.Request{Method: http.MethodGet, Target: u.Path + hosts.Path, Host: u.URL.Host, Header: http.Header{}}
	injected := x.Sender.Header(request.Header, u.URL.Scheme)
	delete(request.Header, "Accept-Encoding")
	stream := x.serverPath(u) + x.EscapedPath + "?" + x.HTTP.URL.RawQuery // x.out is gone: see [Source.Trim]
	request.Header.Set(hosts.StreamHeader, stream)
	resp, err := x.Sender.Connections(u).Do(ctx, &request)
	if err != nil && judgeError(ctx, err) == verdictStale {
		request.Fresh = true
		resp, err = x.Sender.Connections(u).Do(ctx, &request)
	}
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, peekLimit)) // a part is no revocation
	if hosts.IsDenial(resp.StatusCode, body) {
		return &flight.EndedError{Reason: flight.ClosePolicy, Message: "the host " + u.ID + " says that " + hosts.DeniedMessage}
	}
	if !hosts.IsRevocation(resp.StatusCode, body) {
		return nil
	}
	if injected {
		revokedAt(x, u.ID)
	}
	return revokedBy(u.ID)
}
