package forward

import (
	"bytes"
	"context"
	"net/http"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Impersonator is a [Sender] that may impersonate another user.
type Impersonator interface {
	// Impersonates reports whether the request names a user that the operator has chosen.
	Impersonates() bool
	// ForbiddenImpersonation returns the failure that replaces the API server's 403 for that user.
	ForbiddenImpersonation(body []byte) *Failure
}

// forbidsImpersonation recognises the message of the API server's impersonation filter, in any encoding.
func forbidsImpersonation(body []byte) bool {
	return bytes.Contains(body, []byte(`" cannot impersonate`))
}

// deniedImpersonator returns the request's sender if resp forbids its impersonation, and nil otherwise.
func (x *exchange) deniedImpersonator(resp *http.Response) Impersonator {
	// The impersonation filter runs before API Priority and Fairness. A 403 with a flow schema comes
	// from a later stage, such as a webhook or a pod.
	if resp == nil || resp.StatusCode != http.StatusForbidden || resp.Header.Get(flowSchemaHeader) != "" {
		return nil
	}
	sender, ok := x.Sender.(Impersonator)
	if !ok || !sender.Impersonates() {
		return nil
	}
	cancel := x.attempt.cancel
	defer timeoutGuard.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	if forbidsImpersonation(peekBody(resp)) {
		return sender
	}
	return nil
}

// ForbidsActingAs checks whether a cluster forbids a credential to impersonate a user.
func (c *Cluster) ForbidsActingAs(ctx context.Context, with Credentials, as *header.As) (bool, error) {
	got, err := Call{Method: http.MethodGet, Path: "/api", Header: func(h http.Header, l *auth.Lease, scheme string) {
		header.RebuildShared(h, http.Header{}, l.Header(), header.SharedOptions{
			As: as, DefaultUserAgent: c.UserAgent, SchemeHTTP: scheme == "http",
		})
	}}.Send(ctx, c, with)
	return got.Status == http.StatusForbidden && forbidsImpersonation(got.Body), err
}
