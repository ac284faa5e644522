package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// callLimit is how many bytes of a response to a [Call] are read. Discovery documents are the
// largest responses.
const callLimit = 16 << 20

// Call is a request that kuberelay itself makes to a cluster.
type Call struct {
	Method, Path string
	Body         []byte // nil if the request has no body
	// Header fills in the header of a call that is made on a client's behalf. It is nil for other
	// calls.
	Header func(h http.Header, with *auth.Lease, scheme string)
	// Key is the [Account.Key] of that client, so that the call goes to the client's upstream.
	Key string
	// Claim is the [Account.Claim] of that client, so that a 429 pauses no other client.
	Claim *balancer.Claim
	// Stream, if not nil, makes the call a watch: it reads the body of a 200 while that arrives,
	// and the response has no body. Such a call is not sent to a paused upstream.
	Stream func(body io.Reader)

	background bool // no client waits for the call, so it obeys Retry-After
	fresh      bool // the call is sent over a new connection
	suspect    bool // the server may well refuse the credential; see [refusals]
	accept     string
	own        bool     // the call has the cluster's own credential and connections
	refusing   []string // see [Cluster.serversRefusing]
	preferred  string   // the upstream to try first; may be empty
}

// Get fetches a path with the cluster's own credential, from any upstream that responds. kuberelay
// uses it to look up facts about a cluster. The body is at most 16 MiB.
func (c *Cluster) Get(ctx context.Context, path, accept string) (body []byte, status int, err error) {
	lease, err := c.Credentials.Lease(auth.Unattended(ctx))
	if err != nil {
		return nil, 0, err
	}
	if c.refused.Load() == lease && !c.mayAcceptOwn() {
		return nil, http.StatusUnauthorized, nil // the probes find out when the credential is accepted again
	}
	got, _, err := c.call(ctx, lease, Call{Method: http.MethodGet, Path: path, accept: accept, own: true, background: true})
	if got.Status == http.StatusUnauthorized {
		c.refused.Store(lease)
	}
	return got.Body, got.Status, err
}

// mayAcceptOwn reports whether some READY server may accept the cluster's own credential.
func (c *Cluster) mayAcceptOwn() bool {
	return slices.ContainsFunc(c.Upstreams.ReadyServers(), func(s upstream.Ready) bool { return !c.Upstreams.RefusesOwnCredential(s.ID) })
}

// Post sends a JSON body to a path of the cluster with a configured credential. The request goes to
// another upstream only if the previous one has provably not processed it. After a 401, it is sent
// once more if there is a newer credential, and once more if another server accepts the credential. The
// response's body is at most 16 MiB.
func (c *Cluster) Post(ctx context.Context, with Credentials, path string, body []byte) (source.Answer, error) {
	return Call{Method: http.MethodPost, Path: path, Body: body, accept: "application/json"}.Send(ctx, c, with)
}

// PostAs is [Cluster.Post] in the background, with the impersonation headers of a client's request. If as is nil, it
// impersonates nobody, whatever the credential's kubeconfig says. It goes to the upstream at, if that can be used.
func PostAs(
	ctx context.Context, c *Cluster, at string, with Credentials, as *header.As, path string, body []byte,
) (source.Answer, error) {
	return Call{
		Method: http.MethodPost, Path: path, Body: body, background: true, fresh: true, preferred: at,
		Header: func(h http.Header, l *auth.Lease, scheme string) {
			in := http.Header{"Accept": {"application/json"}, "Content-Type": {"application/json"}}
			header.RebuildShared(h, in, l.Header(), header.SharedOptions{
				As: as, DefaultUserAgent: c.UserAgent, SchemeHTTP: scheme == "http",
			})
			if as == nil {
				maps.DeleteFunc(h, func(name string, _ []string) bool { return strings.HasPrefix(name, "Impersonate-") })
			}
			h.Set("Connection", "close") // do not add this connection to the clients' pool
		},
	}.Send(ctx, c, with)
}

// Responds returns an error unless a GET that only an API server serves gets a status below 500. It goes to the
// upstream at, if that can be used.
func (c *Cluster) Responds(ctx context.Context, at string, with Credentials) error {
	got, err := Call{Method: http.MethodGet, Path: "/api", accept: "application/json", background: true, preferred: at}.Send(ctx, c, with)
	if got.Status >= http.StatusInternalServerError {
		return fmt.Errorf("/api returns HTTP %d", got.Status)
	}
	return err
}

// Authenticate returns the status of a GET that only an API server serves, with a configured
// credential. The status is 401 if no READY server accepts the credential, and there is no newer one.
func (c *Cluster) Authenticate(ctx context.Context, with Credentials) (status int, err error) {
	got, err := Call{Method: http.MethodGet, Path: "/api", accept: "application/json", suspect: true}.Send(ctx, c, with)
	return got.Status, err
}

// Send sends the call to a cluster, as [Cluster.Post] does.
func (q Call) Send(ctx context.Context, c *Cluster, with Credentials) (source.Answer, error) {
	q.own = with == c.Credentials
	if q.Claim == nil && !q.own {
		q.Claim = &c.configured
	}
	lease, err := with.Lease(ctx)
	if err != nil {
		return source.Answer{}, err
	}
	q.refusing = c.serversRefusing(with)
	q.suspect = q.suspect || c.refusals.expected(with, lease)
	var got source.Answer
	var at string
	send := func() {
		sent := time.Now()
		got, at, err = c.call(ctx, lease, q)
		c.refusals.note(with, lease, sent, got.Status)
	}
	send()
	if got.Status != http.StatusUnauthorized {
		return got, err
	}
	q.suspect = true
	if newer, refused := with.Refused(ctx, lease); refused == nil { // otherwise the log says why there is none
		lease = newer
		send()
		if got.Status != http.StatusUnauthorized {
			return got, err
		}
	}
	if other := c.pickAccepting(ctx, with, at, q.balancerRequest(nil)); other.ok {
		return c.callAt(ctx, other.Attempt, lease, q)
	}
	return got, nil
}

func (q Call) balancerRequest(tried []string) balancer.Request {
	r := balancer.Request{Key: cmp.Or(q.Key, "kuberelay"), Tried: tried, Own: q.background, Auxiliary: true, Claim: q.Claim}
	if q.Stream != nil {
		r.Kind = balancer.Watch
		r.Own = true
	}
	return r
}

// call returns the first response to a call, and the upstream that gave it.
func (c *Cluster) call(ctx context.Context, lease *auth.Lease, q Call) (got source.Answer, at string, err error) {
	var tried []string
	err = ErrNoUpstream
	if q.background && c.Pool.AllPausedFor(q.Claim) {
		return got, "", ErrRetryAfter
	}
	for {
		next := c.pickForCall(q, tried)
		if !next.ok {
			return got, "", err
		}
		got, err = c.callAt(ctx, next.Attempt, lease, q)
		if err == nil || ctx.Err() != nil {
			return got, next.ID(), err
		}
		if q.Body != nil && classifyError(ctx, err).retry != retryAll { // the server may have processed it
			return got, next.ID(), err
		}
		if classifyError(ctx, err).staysReady && !q.fresh {
			q.fresh = true // one bad connection is no reason to leave the upstream
			continue
		}
		tried = append(tried, next.ID())
	}
}

func (c *Cluster) pickForCall(q Call, tried []string) (next choice) {
	if q.preferred != "" && len(tried) == 0 {
		if next.Attempt, next.ok = c.Pool.PickMember(q.preferred, q.balancerRequest(nil)); next.ok {
			return next
		}
	}
	if next.Attempt, next.ok = c.Pool.Pick(q.balancerRequest(tried)); !next.ok {
		next.Attempt, next.ok = c.Fallback(q.balancerRequest(tried))
	} else if slices.Contains(q.refusing, next.ID()) {
		if other := c.pickAlternative(next.ID(), q.balancerRequest(slices.Concat(tried, q.refusing))); other.ok {
			next.release()
			return other
		}
	}
	return next
}

func (c *Cluster) callAt(
	ctx context.Context, a balancer.Attempt[*upstream.Upstream], lease *auth.Lease, q Call,
) (source.Answer, error) {
	defer a.Done()
	defer a.Report(balancer.Neutral)
	u := a.Value()
	var none source.Answer
	conns, err := connectionsFor(u, lease, q.own)
	if err != nil {
		return none, err
	}
	out := http.Header{}
	if q.Header != nil {
		q.Header(out, lease, u.URL.Scheme)
	} else {
		header.Rebuild(out, http.Header{"Accept": {q.accept}}, lease.Header(), header.Options{
			DefaultUserAgent: c.UserAgent,
			SchemeHTTP:       u.URL.Scheme == "http",
		})
		if q.Body != nil {
			out["Content-Type"] = []string{"application/json"}
		}
	}
	out[localreply.AuditIDHeader] = []string{localreply.NewAuditID()}
	request := httpclient.Request{
		Method: q.Method, Target: u.Path + q.Path, Host: u.URL.Host, Header: out, Echo: localreply.AuditIDHeader,
		Payload: q.Body, Fresh: q.fresh, Write: q.Body != nil,
		Shareable: !q.background && !q.suspect && q.Stream == nil, MultiClient: true,
	}
	resp, err := conns.Do(ctx, &request)
	if errors.Is(err, httpclient.ErrMismatched) {
		c.Recorder.Mismatched(u.ID)
	}
	if err != nil {
		return none, err
	}
	c.noteRetryAfter(u.ID, q.Claim, resp)
	defer resp.Body.Close()
	if q.Stream != nil && resp.StatusCode == http.StatusOK {
		q.Stream(resp.Body)
		return source.Answer{Status: resp.StatusCode, Generation: u.Generation}, nil
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, callLimit+1))
	switch {
	case err != nil:
		return none, err
	case len(body) > callLimit:
		return none, fmt.Errorf("%s: %w", q.Path, errTooLarge)
	}
	return source.Answer{Body: body, Status: resp.StatusCode, Generation: u.Generation}, nil
}

// newGet returns a GET with a copy of a client's outgoing header, and a new Audit-ID.
func newGet(u *upstream.Upstream, target string, h http.Header) *httpclient.Request {
	h = h.Clone()
	h[localreply.AuditIDHeader] = []string{localreply.NewAuditID()}
	return &httpclient.Request{Method: http.MethodGet, Target: target, Host: u.URL.Host, Header: h, Echo: localreply.AuditIDHeader}
}

var errTooLarge = errors.New("answer exceeds 16 MiB")
