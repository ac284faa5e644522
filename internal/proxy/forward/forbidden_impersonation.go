package forward

import (
	"bytes"
	"context"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Impersonator is a [Sender] that may act as another user.
type Impersonator interface {
	// Impersonates reports whether the request names a user that the operator has chosen.
	Impersonates() bool
	// ForbiddenImpersonation returns the failure that replaces the API server's refusal of that.
	ForbiddenImpersonation(body []byte) *Failure
}

// forbidsImpersonation recognises the message of the API server's impersonation filter, in any encoding.
func forbidsImpersonation(body []byte) bool {
	return bytes.Contains(body, []byte(`" cannot impersonate`))
}

// forbiddenImpersonation returns nil unless the response refuses the sender's impersonation.
func (x *exchange) forbiddenImpersonation() *Failure {
	resp := x.at.resp
	// Impersonation comes before priority and fairness, whose header a webhook's or a pod's 403 has.
	if resp == nil || resp.StatusCode != http.StatusForbidden || resp.Header.Get("X-Kubernetes-Pf-Flowschema-Uid") != "" {
		return nil
	}
	sender, ok := x.Sender.(Impersonator)
	if !ok || !sender.Impersonates() {
		return nil
	}
	cancel := x.at.cancel
	defer timeouts.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	if body := peekBody(resp); forbidsImpersonation(body) {
		return sender.ForbiddenImpersonation(body)
	}
	return nil
}

// ForbidsActingAs tries whether a cluster forbids a credential to impersonate a user.
func ForbidsActingAs(ctx context.Context, c *Cluster, with Credentials, as *header.As) (bool, error) {
	got, err := Call{Method: http.MethodGet, Path: "/api", Header: func(h http.Header, l *auth.Lease, scheme string) {
		header.RebuildShared(h, http.Header{}, l.Header(), header.SharedOptions{As: as, DefaultUserAgent: c.UserAgent, SchemeHTTP: scheme == "http"})
	}}.Send(ctx, c, with)
	return got.Status == http.StatusForbidden && forbidsImpersonation(got.Body), err
}
