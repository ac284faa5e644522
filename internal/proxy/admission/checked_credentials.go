package admission

import "github.com/kuberelay/kuberelay/internal/proxy/forward"

// CheckedCredentials are credentials that the host checks against their cluster.
type CheckedCredentials interface {
	forward.Credentials
	// ImpersonationIgnored reports whether the cluster is known to ignore impersonation headers.
	ImpersonationIgnored() bool
	// IsRefused reports whether the cluster is known to refuse the credential.
	IsRefused(impersonates bool) bool
	// Doubt requests a check.
	Doubt()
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
