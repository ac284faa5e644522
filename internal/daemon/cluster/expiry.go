package cluster

import (
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
)

// AuthorityExpiry returns when the kubeconfig's CA expires, or the zero time if the system's CAs are used.
func (c *Cluster) AuthorityExpiry() time.Time {
	return expiry.Last(pemcert.Parse(c.kubeconfig.Endpoint().Authority))
}

// CredentialExpiry returns when the kubeconfig's credential expires, and whether it is read from
// a file.
func (c *Cluster) CredentialExpiry() (at time.Time, fromFile bool) { return c.kubeconfig.Expiry() }
