package accesscontrol

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Review checks a request that an earlier generation has allowed against this generation. It
// returns an [*flight.EndedError] if the request may not continue, and nil otherwise.
func (a *Access) Review(c *Caller, now time.Time) error {
	if ended := a.review(c, now); ended != nil {
		return ended
	}
	return nil
}

func (a *Access) review(c *Caller, now time.Time) *flight.EndedError {
	next, ended := a.renew(c, now)
	switch {
	case ended != nil:
		return ended
	case next.Grant != nil && (next.Grant.Credential != c.Grant.Credential || next.Grant.Credentials != c.Grant.Credentials):
		return &flight.EndedError{Reason: flight.CloseCredential, Message: "the grant's credential was replaced", Moves: true}
	}
	return nil
}

// renew converts the Caller of an earlier generation to this generation, or returns why the request
// may not continue.
func (a *Access) renew(c *Caller, now time.Time) (*Caller, *flight.EndedError) {
	client := a.client(&c.Identity)
	switch {
	case client == nil:
		return nil, &flight.EndedError{Reason: flight.CloseRemoved, Message: "the client was removed from the configuration"}
	case a.revoked(&c.Identity, now):
		return nil, &flight.EndedError{Reason: flight.CloseRevoked, Message: "the client was revoked"}
	}
	accepted, found := a.Listeners[c.Listener]
	if !found || !c.Identity.AcceptedBy(accepted) {
		return nil, &flight.EndedError{
			Reason: flight.CloseRemoved, Message: "the listener no longer accepts the client's authentication method",
		}
	}
	if ended := a.checkIdentity(c, now); ended != nil {
		return nil, ended
	}
	next := *c
	next.Access = a
	next.Client = client
	if c.Grant == nil { // the request is for one of kuberelay's own endpoints
		return &next, nil
	}
	if a.namespacesChanged(c, client, now) {
		return nil, errNamespacesChanged
	}
	grant, ended := a.currentGrant(c, client, now)
	switch {
	case ended != nil:
		return nil, ended
	case grant == nil:
		return nil, &flight.EndedError{
			Reason: flight.CloseRemoved, Message: "the client's grant was removed from the configuration",
		}
	case grant.Record && !c.Grant.Record && isExecSession(&c.Request):
		return nil, &flight.EndedError{
			Reason: flight.ClosePolicy, Message: "exec sessions are recorded from now on: open a new one",
		}
	case !a.allowsSameUser(c, client, grant):
		return nil, &flight.EndedError{Reason: flight.ClosePolicy, Message: "the client may no longer impersonate that user"}
	}
	decision := grant.Policy.Decide(&c.Request)
	if !decision.Allowed {
		return nil, &flight.EndedError{Reason: flight.ClosePolicy, Message: "the policy no longer allows the request"}
	}
	next.Grant = grant
	next.Rule = decision.Rule
	return &next, nil
}

// ReviewIdentity is the part of [Access.Review] that checks what can expire: the client's credentials,
// and an approved access request. It has to be cheap, because expiry is detected by checking every
// request in flight several times a minute.
func (a *Access) ReviewIdentity(c *Caller, now time.Time) error {
	if ended := a.checkIdentity(c, now); ended != nil {
		return ended
	}
	if ended := a.checkGrantEnded(c, now); ended != nil {
		return ended
	}
	return nil
}

func (a *Access) checkIdentity(c *Caller, now time.Time) *flight.EndedError {
	// An expired revocation list does not end open requests. Its expiry only means that a newer
	// list exists, so only new requests are refused.
	refusal, ok := errors.AsType[*identify.Refusal](c.Identity.Withdrawn(now))
	if ok && refusal.Reason == identify.ReasonRevoked {
		return &flight.EndedError{Reason: flight.CloseRevoked, Message: "the client's certificate was revoked by its CA"}
	}
	err := a.Directory.Review(&c.Identity, now)
	if err == nil {
		return nil
	}
	if refusal, ok := errors.AsType[*identify.Refusal](err); ok && refusal.Reason == identify.ReasonExpired {
		return &flight.EndedError{Reason: flight.CloseExpired, Message: "the client's token or certificate has expired"}
	}
	return &flight.EndedError{
		Reason: flight.CloseRemoved, Message: "the configuration no longer accepts the client's credential",
	}
}

// allowsSameUser reports whether the request may still be made as the same user.
func (a *Access) allowsSameUser(c *Caller, client *Client, grant *Grant) bool {
	own, err := grant.as(a, &c.Identity)
	switch {
	case err != nil:
		return false
	case !c.AskedAs:
		return c.asCredential || c.As.Equal(own)
	}
	return client.Allowed.Allows(own, c.As)
}
