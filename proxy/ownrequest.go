package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// callLimit is how much of an answer is read. Discovery documents are the largest
// answers.
const callLimit = 16 << 20

// call is a request of kuberelay's own.
type call struct {
	method, path, accept string
	body                 []byte // nil: none
	own                  bool   // over the connections of the cluster's own credential
	// header fills in the header fields of a request on a client's behalf; nil: it is not one.
	header func(h http.Header, with *auth.Lease, scheme string)
}

// Get fetches a path of the cluster with its own credential, from any upstream that
// answers. kuberelay learns about a cluster in this way. The body is at most 16 MiB.
func (c *Cluster) Get(ctx context.Context, path, accept string) (body []byte, status int, err error) {
	lease, err := c.Credentials.Lease(ctx)
	if err != nil {
		return nil, 0, err
	}
	answer, err := c.call(ctx, lease, call{method: http.MethodGet, path: path, accept: accept, own: true})
	return answer.Body, answer.Status, err
}

// Post sends a JSON body to a path of the cluster with a configured
// credential. It is sent to another upstream only if the previous one has provably
// not processed it, and once more after a 401 if there is a newer credential. The
// answer's body is at most 16 MiB.
func (c *Cluster) Post(ctx context.Context, with Credentials, path string, body []byte) (source.Answer, error) {
	return c.callWith(ctx, with, call{method: http.MethodPost, path: path, accept: "application/json", body: body})
}

func (c *Cluster) callWith(ctx context.Context, with Credentials, q call) (source.Answer, error) {
	lease, err := with.Lease(ctx)
	if err != nil {
		return source.Answer{}, err
	}
	answer, err := c.call(ctx, lease, q)
	if err != nil || answer.Status != http.StatusUnauthorized {
		return answer, err
	}
	if newer, refused := with.Refused(ctx, lease); refused == nil {
		return c.call(ctx, newer, q)
	}
	return answer, nil // the log says why there is no newer credential
}

func (c *Cluster) call(ctx context.Context, lease *auth.Lease, q call) (answer source.Answer, err error) {
	var tried []string
	err = errNoUpstream
	for {
		a, ok := c.Pool.Pick(balancer.Request{Key: "kuberelay", Kind: balancer.CachedRead, Tried: tried})
		if !ok {
			return answer, err
		}
		answer, err = c.callAt(ctx, a, lease, q)
		if err == nil || ctx.Err() != nil || q.body != nil && judgeError(ctx, err).resend != resendAny {
			return answer, err
		}
		tried = append(tried, a.ID())
	}
}

func (c *Cluster) callAt(ctx context.Context, a balancer.Attempt[*upstream.Upstream], lease *auth.Lease, q call) (source.Answer, error) {
	defer a.Done()
	defer a.Report(balancer.Neutral)
	u := a.Value()
	var none source.Answer
	to := u.Own()
	switch {
	case !q.own && u.URL.Scheme == "http" && lease.Confidential():
		return none, errInTheClear
	case !q.own && lease.Bound().Cluster == u.Cluster && lease.Bound().Generation != u.Generation:
		return none, errGeneration
	case !q.own:
		to = u.For(lease)
	case lease.EndpointGeneration() != u.Generation:
		return none, errGeneration
	}
	out := http.Header{}
	if q.header != nil {
		q.header(out, lease, u.URL.Scheme)
	} else {
		header.Rebuild(out, http.Header{"Accept": {q.accept}}, lease.Header(), header.Options{
			DefaultUserAgent: c.UserAgent,
			SchemeHTTP:       u.URL.Scheme == "http",
		})
		if q.body != nil {
			out["Content-Type"] = []string{"application/json"}
		}
	}
	out[auditIDHeader] = []string{newAuditID()}
	request := h1.Request{Method: q.method, Target: u.Path + q.path, Host: u.URL.Host, Header: out, Echo: auditIDHeader, Payload: q.body}
	resp, err := to.Do(ctx, &request)
	if errors.Is(err, h1.ErrMismatched) {
		c.mismatched(u)
	}
	if err != nil {
		return none, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, callLimit+1))
	switch {
	case err != nil:
		return none, err
	case len(body) > callLimit:
		return none, fmt.Errorf("%s: %w", q.path, errTooLarge)
	}
	return source.Answer{Body: body, Status: resp.StatusCode, Generation: u.Generation}, nil
}

var errTooLarge = errors.New("answer exceeds 16 MiB")
