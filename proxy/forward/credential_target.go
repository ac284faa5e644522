package forward

import (
	"cmp"
	"errors"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The reasons why a credential is not sent to an upstream.
var (
	ErrGeneration = errors.New("the connection parameters have just changed")
	ErrPlainHTTP  = errors.New("the API server is reached over plain HTTP")
)

// CheckTarget decides whether an upstream may get a lease, for clients' requests and for kuberelay's own. It may
// if both errors are nil. own is true if the lease belongs to the credential of the cluster's kubeconfig.
//
// outdated is [ErrGeneration] if the kubeconfig has changed between the lease and the upstream, so that they may
// belong to different clusters. insecure is [ErrPlainHTTP] if a configured credential would be omitted, and the
// request would be anonymous. The kubeconfig's own credential is omitted there, as kubectl does.
func CheckTarget(u *upstream.Upstream, lease *auth.Lease, own bool) (outdated, insecure error) {
	issuer := lease.Bound()
	switch {
	case own && lease.EndpointGeneration() != u.Generation:
		return ErrGeneration, nil
	case own:
		return nil, nil
	case issuer.Cluster == u.Cluster && issuer.Generation != u.Generation:
		outdated = ErrGeneration
	}
	if u.URL.Scheme == "http" && lease.Confidential() {
		insecure = ErrPlainHTTP
	}
	return outdated, insecure
}

// connectionsFor returns the connections to an upstream over which kuberelay may send a request of its own.
func connectionsFor(u *upstream.Upstream, lease *auth.Lease, own bool) (*upstream.Connections, error) {
	outdated, insecure := CheckTarget(u, lease, own)
	if err := cmp.Or(insecure, outdated); err != nil {
		return nil, err
	}
	if own {
		return u.Own(), nil
	}
	return u.For(lease), nil
}
