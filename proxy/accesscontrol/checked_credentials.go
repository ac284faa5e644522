package accesscontrol

import (
	"context"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// CheckedCredentials are credentials that the host checks against their cluster.
type CheckedCredentials interface {
	forward.Credentials
	// ImpersonationIgnored reports whether a request as a user, or as the credential if that is nil, relies on
	// impersonation headers that the cluster is known to ignore.
	ImpersonationIgnored(as *header.As) bool
	// CheckImpersonation is called before such a request is sent to an upstream, which may be "". It returns
	// whoami.ErrIgnored, or another error if the first check has to wait because the upstream does not respond.
	CheckImpersonation(ctx context.Context, on *forward.Cluster, upstream string, as *header.As) error
	// IsRefused reports whether the cluster is known to refuse the credential.
	IsRefused(impersonates bool) bool
	// MarkSuspect requests a check.
	MarkSuspect()
	// Err returns an error if the credential is known to be unavailable.
	Err() error
	// StartFetch fetches the credential in the background, once its backoff is over.
	StartFetch(shared bool)
}

// checked returns nil for credentials that the host does not check, such as the kubeconfig's user's.
func (t *Terms) checked() CheckedCredentials {
	c, _ := t.Credentials.(CheckedCredentials)
	return c
}
