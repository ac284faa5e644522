package auth

import (
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// CallerLease returns the lease for one request of a client whose own bearer token goes to
// the cluster: see [CredentialConfig.Caller].
func CallerLease(token string) *Lease {
	c := header.New(header.Parts{Authorization: secret.New("Bearer " + token)})
	return &Lease{header: func() *header.Credential { return c }}
}
