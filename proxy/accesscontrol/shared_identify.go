package accesscontrol

import (
	"errors"
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// accepted returns the authentication methods that the listener accepts in the request's generation.
// The result is empty if that generation no longer has the listener.
func (in *incoming) accepted() identify.Accepted { return in.access.Listeners[in.listener.Name] }

// identify authenticates the client and charges the request to the client's rate limit, or responds 401
// or 429. The rate is checked before all later refusals, because each refusal costs a response and a
// line in the audit log.
func (in *incoming) identify(accepted identify.Accepted) (*Client, bool) {
	client, ok := in.authenticate(accepted)
	return client, ok && in.charge(client)
}

// identifyForAllClusters is [incoming.identify] for a request that concerns all of the caller's clusters.
// It returns the caller's first client, even if that group is revoked, as long as the caller falls through
// to another one at some cluster.
func (in *incoming) identifyForAllClusters(accepted identify.Accepted) (*Client, bool) {
	in.purpose = ""
	if !in.verifyCredentials(accepted) {
		return nil, false
	}
	revoked := in.access.revoked(in.identity, in.start) && !in.mayUseAnyCluster()
	client, ok := in.clientUnless(revoked)
	return client, ok && in.charge(client)
}

func (in *incoming) mayUseAnyCluster() bool {
	for _, name := range in.identity.Names(in.access.Directory) {
		client := in.access.Clients[revocable.Name(name).Client()]
		if client == nil {
			continue
		}
		clusters := slices.AppendSeq(slices.Collect(maps.Keys(client.Grants)), maps.Keys(client.OnRequest))
		if slices.ContainsFunc(clusters, in.mayUse) {
			return true
		}
	}
	return false
}

// charge counts the request towards the client's rate limit, or responds 429.
func (in *incoming) charge(client *Client) bool {
	in.charged = true
	client.Seen.note(in.start)
	if client.OnRequest != nil {
		client.Seen.rememberCredentials(in.identity, in.access.Directory)
	}
	if err := client.Limiter.Ask(); err != nil {
		in.denyOverLimit(client, localreply.Limit(err))
		return false
	}
	return true
}

// authenticate authenticates the client, or responds 401.
func (in *incoming) authenticate(accepted identify.Accepted) (*Client, bool) {
	if !in.verifyCredentials(accepted) {
		return nil, false
	}
	return in.clientUnless(in.access.revoked(in.identity, in.start))
}

// verifyCredentials sets the request's identity, or responds 401.
func (in *incoming) verifyCredentials(accepted identify.Accepted) bool {
	identity, err := in.access.Directory.IdentifyPresented(in.r.Context(), in.r, in.peer, accepted)
	if err != nil && in.advance() { // the caller's name may have been resolved while the request waited
		identity, err = in.access.Directory.IdentifyPresented(in.r.Context(), in.r, in.peer, accepted)
	}
	// A proxy would leave a host that calls a revoked credential unknown, for one that has missed the revocation.
	if err != nil && in.access.revoked(&identity, in.start) {
		in.denyRevoked(&identity)
		return false
	}
	if err != nil {
		if in.r.Context().Err() == nil { // otherwise the client has left, and the directory is not at fault
			in.err = errors.Unwrap(err)
		}
		in.deny(admin.DeniedUnauthenticated, localreply.Unauthenticated(err))
		return false
	}
	identity = in.access.Directory.For(in.r.Context(), identity, in.purpose)
	in.identity = &identity
	in.access.awaitGroups(in.r.Context(), in.identity, in.start)
	return true
}

// clientUnless returns the identity's client. It responds 401 if revoked is true, or if the client's certificate is
// in a CRL or in [Access.Replaced].
func (in *incoming) clientUnless(revoked bool) (*Client, bool) {
	client := in.access.client(in.identity)
	if client == nil || revoked {
		in.denyRevoked(in.identity)
		return nil, false
	}
	if err := in.identity.Withdrawn(in.start); err != nil {
		in.deny(admin.DeniedRevoked, localreply.Unauthenticated(err))
		return nil, false
	}
	if in.access.replaced(in.identity) {
		in.deny(admin.DeniedRevoked, localreply.Unauthenticated(errReplaced))
		return nil, false
	}
	in.client = client
	in.access.Directory.Served(in.identity)
	if stream, ok := in.w.(interface{ Identified() }); ok {
		stream.Identified() // the client's HTTP/2 connection may have many requests from now on
	}
	return client, true
}

func (in *incoming) denyRevoked(identity *identify.Identity) {
	in.annotations = append(in.annotations, in.access.revocationsAnnotation(identity, in.start))
	in.deny(admin.DeniedRevoked, localreply.Unauthenticated(errRevoked))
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

var (
	errRevoked  = errors.New(hosts.RevokedMessage)
	errReplaced = errors.New("a later certificate has the same name, and this host has lost its list of revocations; " +
		"use that certificate, or ask an administrator to run kuberelay status on this host")
)
