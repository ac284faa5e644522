package discovery

import (
	"context"
	"net/url"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
)

// Cluster is what both a [Finder] and a [Resolver] need from their cluster. An id is an upstream's
// host:port. No method is called with a lock held.
type Cluster interface {
	// Config returns the current configuration, which must not be changed.
	Config() *config.Cluster
	// Endpoint returns the kubeconfig's current server.
	Endpoint() *auth.Endpoint
	// State returns an upstream's health.
	State(id string) health.State
	// Update rebuilds the upstreams from [Finder.Found] and [Resolver.Addresses].
	Update() error
}

// FinderCluster is the cluster of a [Finder].
type FinderCluster interface {
	Cluster
	// AwaitFirstProbe waits until a probe has shown whether the kubeconfig's server is a kuberelay host.
	AwaitFirstProbe(ctx context.Context)
	// ServerIsHost reports whether it is.
	ServerIsHost() bool
	// Get sends a request to any upstream.
	Get(ctx context.Context, path, accept string) (body []byte, status int, err error)
	// Members describes the upstreams, by id.
	Members() map[string]Member
	// OnResult is called whenever [Finder.Result] was set.
	OnResult(changed bool)
	// OnDropped is called in place of Update after an unlisted server was dropped.
	OnDropped()
}

// Member describes an upstream at one moment.
type Member struct {
	URLs     []*url.URL // by its name and by its address
	Origin   string     // the [auth.Endpoint.Origin] under which it is verified
	Verified bool       // it belongs to the cluster
	Foreign  bool       // it belongs to another cluster
	Worked   bool       // some probe has passed, or found the server running but not ready
}

// ResolverCluster is the cluster of a [Resolver].
type ResolverCluster interface {
	Cluster
	// Has reports whether an upstream exists.
	Has(id string) bool
	// Verified reports whether an upstream is known to belong to the cluster.
	Verified(id string) bool
	// Works reports whether an upstream has responded to a probe, and may still get requests.
	Works(id string) bool
	// Busy reports whether an upstream has requests.
	Busy(id string) bool
	// MoveWatches moves an upstream's resumable watches to others, in the background.
	MoveWatches(id string)
}
