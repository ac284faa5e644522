package admission

import (
	"errors"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// accepted returns the authentication methods that the listener accepts in the request's generation.
// The result is empty if that generation no longer has the listener.
func (in *incoming) accepted() identify.Accepted { return in.access.Listeners[in.listener.Name] }

// identify authenticates the client and charges the request to the client's rate limit, or responds 401
// or 429. The rate is checked before all later refusals, because each refusal costs a response and a
// line in the audit log.
func (in *incoming) identify(accepted identify.Accepted) (*Client, bool) {
	client, ok := in.authenticate(accepted)
	if !ok {
		return nil, false
	}
	client.Seen.note(in.start)
	if client.OnRequest != nil {
		client.Seen.rememberCredentials(in.identity, in.access.Directory)
	}
	if err := client.Limiter.Ask(); err != nil {
		in.denyOverLimit(client, answer.Limit(err))
		return nil, false
	}
	return client, true
}

// authenticate authenticates the client, or responds 401.
func (in *incoming) authenticate(accepted identify.Accepted) (*Client, bool) {
	identity, err := in.access.Directory.Identify(in.r.Context(), in.r, in.peer, accepted)
	if err != nil && in.advance() { // the caller's name may have been resolved while the request waited
		identity, err = in.access.Directory.Identify(in.r.Context(), in.r, in.peer, accepted)
	}
	if err != nil {
		if in.r.Context().Err() == nil { // otherwise the client has left, and the directory is not at fault
			in.err = errors.Unwrap(err)
		}
		in.deny(admin.DeniedUnauthenticated, answer.Unauthenticated(err))
		return nil, false
	}
	identity = in.access.Directory.For(in.r.Context(), identity, in.purpose)
	in.identity = &identity
	client := in.access.client(&identity)
	if client == nil || in.access.revoked(&identity, in.start) {
		in.deny(admin.DeniedRevoked, answer.Unauthenticated(errRevoked))
		return nil, false
	}
	if err := identity.Withdrawn(in.start); err != nil {
		in.deny(admin.DeniedRevoked, answer.Unauthenticated(err))
		return nil, false
	}
	if stream, ok := in.w.(interface{ Identified() }); ok {
		stream.Identified() // the client's HTTP/2 connection may have many requests from now on
	}
	return client, true
}

// advance moves the request to the current generation, if that generation has a different directory and
// accepts the same authentication methods. It reports whether it did.
func (in *incoming) advance() bool {
	current := in.listener.Shared.Access.Load()
	if current.Directory == in.access.Directory || current.Listeners[in.listener.Name] != in.accepted() {
		return false
	}
	in.access = current
	return true
}

var errRevoked = errors.New(hosts.RevokedMessage)
