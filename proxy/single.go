package proxy

import (
	"context"
	"fmt"
	"hash/maphash"
	"net/http"
	"strconv"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// single is the mode of kubectl proxy: anyone who reaches the listener acts as the
// kubeconfig's user, or with a credential that they send themselves.
type single struct{}

var _ mode = single{}

func (single) client() string { return "" }

func (single) allowed(x *exchange) *flight.EndedError { return x.h.retired.Load() }

// renew finds what a reload has made of the listener.
func (single) renew(x *exchange) *flight.EndedError {
	now := x.h.now()
	if ended := now.retired.Load(); ended != nil {
		return ended
	}
	if now != x.h && !now.serves(&x.ask, x.h) {
		return errNotServed
	}
	x.lease = nil // it may have expired, or be of the cluster before
	if now.o.Cluster != x.cluster {
		x.cluster = now.o.Cluster
		x.flight.Move(x.cluster, nil)
	}
	return nil
}

var errNotServed = &flight.EndedError{Reason: flight.CloseReload, Message: "the listener no longer serves the request"}

// serves reports whether a single listener takes a request as an earlier one did.
func (h *Handler) serves(a *ask, before *Handler) bool {
	return h.o.Shared == nil && h.o.Cluster.Name == before.o.Cluster.Name &&
		h.o.APIPrefix == before.o.APIPrefix && h.o.AppendServerPath == before.o.AppendServerPath &&
		h.broken(a.r.Method, a.decoded, a.r.Host) == ""
}

func (single) unblock(*exchange) func() { return func() {} }

func (single) record(*exchange, *Record) {}

func (single) narrow(*exchange) {}

// key is one identity for everyone who uses the listener's credential, and
// another for each credential that a client has brought.
func (single) key(x *exchange) string {
	own := firstValue(x.r.Header, "Authorization")
	if own == "" {
		return x.h.o.Listener
	}
	return strconv.FormatUint(maphash.String(keySeed, own), 16)
}

var keySeed = maphash.MakeSeed()

func (single) claim() *balancer.Claim { return nil }

func (single) outcome(_ *upstream.Upstream, v verdict) balancer.Outcome { return v.breaker }

func (single) failedLast(*upstream.Upstream) bool { return false }

func (single) credentials(x *exchange) Credentials { return x.cluster.Credentials }

// leaseAt makes sure that the lease and the upstream are of one generation of
// connection parameters: after a kubeconfig was switched to another cluster,
// neither may get the other's credential.
func (single) leaseAt(ctx context.Context, x *exchange, u *upstream.Upstream) (*auth.Lease, error) {
	if x.lease != nil && x.lease.EndpointGeneration() == u.Generation {
		return x.lease, nil
	}
	lease, err := x.cluster.Credentials.Lease(ctx)
	if err != nil {
		return nil, misfitError{err}
	}
	if lease.EndpointGeneration() != u.Generation {
		return nil, misfitError{errGeneration}
	}
	return lease, nil
}

func (single) connections(_ *exchange, u *upstream.Upstream) *upstream.Connections { return u.Own() }

func (single) base(x *exchange, u *upstream.Upstream) string {
	if x.h.o.AppendServerPath {
		return u.Path
	}
	return ""
}

func (single) header(x *exchange, h http.Header, scheme string) (injected bool) {
	injected = header.Rebuild(h, x.r.Header, x.lease.Header(), header.Options{
		PeerIP:           peerIP(x.r),
		Upgrade:          x.protocol != "",
		DefaultUserAgent: x.cluster.UserAgent,
		SchemeHTTP:       scheme == "http",
	})
	if x.protocol != "" { // of several offers, the one that was checked
		h["Upgrade"] = []string{x.protocol}
	}
	return injected
}

func (single) noCredential(_ *exchange, err error) *failure {
	return &failure{answer: answerCredential("cannot obtain the cluster's credential: " + err.Error()), cause: err}
}

func (single) refusedCredential(*exchange) *failure { return nil }

func (single) reads(*exchange) bool { return false }

func (single) review(*exchange) *failure { return nil }

func (single) speaks(*exchange, string) bool { return true }

// noUpgrade is kubectl proxy's answer. A redirect is neither followed nor passed
// on: it would take the credential elsewhere.
func (single) noUpgrade(x *exchange, code int) {
	x.result.code = http.StatusInternalServerError
	http.Error(x.w, fmt.Sprintf("invalid upgrade response: status code %d", code), x.result.code)
}

func (single) redirect(*exchange, http.Header) bool { return true }
