package pin

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

const (
	// A server that does not respond is asked again after 1, 2, 4 and then every 5 s, or as late as
	// its Retry-After says.
	firstPause = time.Second
	maxPause   = 5 * time.Second
	// maxRefusals is how many responses without a UID end the check. One is not enough: an API server that
	// is starting refuses requests until it has loaded the RBAC roles and the issuers' JWKS.
	maxRefusals = 5
)

var (
	errNoCredential = errors.New("its user's credential cannot be obtained")
	errRefused      = errors.New("it refuses the credential")
)

// response is the result of a cluster identity check.
type response struct {
	uid string // of kube-system; "": the server does not show it to this credential
	err error  // why there is no response, or the credential was not accepted
}

// identityCheck asks the server of a changed kubeconfig which cluster it belongs to. It uses only that
// kubeconfig's CA and credential, and runs its exec plugin at most once.
type identityCheck struct {
	about    *kubeconfig
	endpoint *auth.Endpoint // with a plugin's certificate; nil before the first attempt
	lease    *auth.Lease

	last     response
	refusals int
	final    bool // asking again would not help
	pause    time.Duration
	next     time.Time // the earliest time for the next attempt
}

// result returns the server's last response, after a new request if one is due.
func (q *identityCheck) result(ctx context.Context, o *Options) response {
	if q.final || time.Now().Before(q.next) {
		return q.last
	}
	if q.endpoint == nil && q.authenticate(ctx, o.UserAgent) != nil {
		q.last = response{err: errNoCredential}
		q.final = true
		return q.last
	}
	var retryAfter time.Duration
	q.last, retryAfter = q.ask(ctx, o)
	if q.last == (response{}) || errors.Is(q.last.err, errRefused) {
		q.refusals++
	}
	q.final = q.last.uid != "" || q.refusals == maxRefusals
	q.pause = backoff.Next(q.pause, firstPause, maxPause)
	q.next = time.Now().Add(max(q.pause, retryAfter))
	return q.last
}

func (q *identityCheck) authenticate(ctx context.Context, userAgent string) error {
	opened, err := open(q.about.config, userAgent)
	if err != nil {
		return err
	}
	defer opened.Close()
	q.lease, err = opened.Lease(ctx)
	q.endpoint = opened.Endpoint()
	return err
}

// ask sends one request. An API server responds with the namespace, and a kuberelay host with a
// report, whatever the client's policy.
func (q *identityCheck) ask(ctx context.Context, o *Options) (a response, retryAfter time.Duration) {
	e := q.endpoint
	prober := health.NewHTTPProber(health.HTTPProberOptions{
		TLS: func(health.Target) *tls.Config { return e.TLS }, UserAgent: e.UserAgent,
		Dial: httpclient.EgressDial(e.URL, e.Proxy, o.Dial, e.TLS),
		Authorize: func(_ context.Context, _ health.Target, h http.Header) error {
			h.Set("Accept", hosts.Accept)
			if token := q.lease.Authorization(); !token.IsEmpty() && e.TLS != nil {
				h.Set("Authorization", token.Reveal())
			}
			return nil
		},
	})
	server := health.Target{ID: e.URL.Host, URL: e.URL}
	defer prober.Forget(server.ID)
	uid, err := prober.ClusterIdentity(ctx, server)
	switch failed, _ := errors.AsType[*health.IdentityError](err); {
	case failed == nil, failed.Withheld:
		return response{uid: uid}, 0
	case failed.Unauthenticated:
		return response{err: errRefused}, 0
	default:
		return response{err: err}, failed.RetryAfter
	}
}
