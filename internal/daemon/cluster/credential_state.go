package cluster

import (
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
)

// AuthorityExpiry returns when the kubeconfig's CA expires, or the zero time if the system's CAs are used.
func (c *Cluster) AuthorityExpiry() time.Time {
	return expiry.Last(pemcert.Parse(c.kubeconfig.Endpoint().Authority))
}

// CredentialExpiry returns when the kubeconfig's credential expires, and whether it is read from
// a file.
func (c *Cluster) CredentialExpiry() (at time.Time, fromFile bool) { return c.kubeconfig.Expiry() }

// refusalShownFor is how long a request's 401 counts for the status, unless a later request succeeds.
const refusalShownFor = 2 * time.Minute

// CredentialState is what is known about the kubeconfig's credential.
type CredentialState struct {
	Err     error // why it cannot be obtained
	Refused bool  // the cluster refuses it, and no upstream accepts it
	Omitted bool  // some upstream passes its probes without it
}

// CredentialState uses what probes and requests have met. It sends nothing.
func (c *Cluster) CredentialState() CredentialState {
	state := CredentialState{Err: c.kubeconfig.Err()}
	refusing := false
	accepting := false
	for _, s := range c.activeServers() {
		s = c.reported(s)
		switch {
		case s.Diagnosis == cause.ProbedAnonymously:
			state.Omitted = true
			refusing = true
		case s.Diagnosis == cause.Unauthorized, s.Diagnosis == cause.ClientCertificate:
			refusing = true
		case s.Diagnosis.Serves():
			accepting = true
		}
	}
	if refusing {
		state.Refused = !accepting
	} else if accepting { // a gateway may respond to the probes itself
		state.Refused = time.Since(forward.LastRefusal(c.route)) < refusalShownFor
	}
	return state
}
