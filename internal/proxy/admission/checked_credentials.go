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
}

// SetCredentials gives t its credentials, and enables the gates that depend on their checks. It is not a
// method, because package proxy exports Terms.
func SetCredentials(t *Terms, c CheckedCredentials) { t.Credentials, t.checked = c, c }
