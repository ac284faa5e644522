package forward

import (
	"cmp"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// refusals remembers the credentials whose latest response was a 401. An API server closes an HTTP/2 connection
// after a 401, which delays or aborts the requests of other clients. So these credentials use HTTP/1.1.
//
// Source: k8s.io/apiserver, pkg/endpoints/filters/authentication.go.
type refusals struct {
	latest sync.Map // a refusal by *auth.Credential, which is nil for the kubeconfig's
}

type refusal struct {
	lease *auth.Lease // nil if a renewed lease was refused too, so that the next one is no more promising
	at    time.Time
}

// expected reports whether a lease of a credential is likely to be refused.
func (r *refusals) expected(with Credentials, lease *auth.Lease) bool {
	last, ok := r.latest.Load(configured(with))
	return ok && cmp.Or(last.(refusal).lease, lease) == lease
}

// note records the status of an API server's response to a lease that was sent at the given time, or 0 if
// there was none.
func (r *refusals) note(with Credentials, lease *auth.Lease, sent time.Time, status int) {
	credential := configured(with)
	last, known := r.latest.Load(credential)
	switch {
	case status != http.StatusUnauthorized:
		if known && status != 0 && !Transient(status) && !sent.Before(last.(refusal).at) {
			r.latest.Delete(credential)
		}
		return
	case !known: // a reload may have replaced other credentials
		for other, old := range r.latest.Range {
			if time.Since(old.(refusal).at) >= errorMemory {
				r.latest.Delete(other)
			}
		}
	case last.(refusal).lease != lease:
		lease = nil
	}
	r.latest.Store(credential, refusal{lease, time.Now()})
}

// noteRefusal records what the current attempt's response shows about its credential.
func (x *exchange) noteRefusal() {
	status := x.at.resp.StatusCode
	othersRefusal := status == http.StatusUnauthorized && x.at.outcome != outcomeUnauthorized // such as a webhook's
	if x.out.injected && !x.shared.joined && !othersRefusal {
		x.Cluster.refusals.note(x.Sender.Credentials(), x.Lease, x.at.sent, status)
	}
}

// expectsRefusal reports whether an upstream is known to refuse the request's credential.
func (x *exchange) expectsRefusal(u *upstream.Upstream) bool {
	if refusing := x.retry.avoid.ids(refusesCredential); refusing != nil {
		return slices.Contains(refusing, u.ID)
	}
	return x.Cluster.refusals.expected(x.Sender.Credentials(), x.Lease)
}
