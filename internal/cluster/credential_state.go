package cluster

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
)

// AuthorityExpiry returns the dates of the kubeconfig's CA, which are zero if the system's CAs are used.
func (c *Cluster) AuthorityExpiry() expiry.Dates { return c.kubeconfig.Endpoint().AuthorityDates() }

// CredentialExpiry returns when the kubeconfig's credential expires, and whether it is read from
// a file.
func (c *Cluster) CredentialExpiry() (at time.Time, fromFile bool) { return c.kubeconfig.Expiry() }

// failureShownFor is how long a request's 401 or a failed fetch counts as current, unless a success follows.
const failureShownFor = 2 * time.Minute

// CredentialState is what is known about the kubeconfig's credential.
type CredentialState struct {
	Err     error // why it cannot be obtained
	Stale   bool  // Err is that of an old fetch, which only a client's request repeats
	Refused bool  // the cluster refuses it, and no upstream accepts it
	Omitted bool  // some upstream passes its probes without it
}

// CredentialState uses what probes and requests have met. It waits for nothing.
func (c *Cluster) CredentialState() CredentialState {
	state := CredentialState{Err: c.kubeconfig.Err()}
	notFetched := state.Err != nil && unavailable.ReasonOf(state.Err) == unavailable.NotFetched
	failed := c.fetchFailed.Load()
	failedRecently := failed != nil && time.Since(*failed) < failureShownFor
	state.Stale = notFetched && c.personal && !failedRecently
	refusing := false
	accepting := false
	var acceptedSince time.Time // when the first of the accepting upstreams became so
	for _, s := range c.activeServers() {
		s = c.reported(s)
		switch {
		case s.Diagnosis == cause.ProbedAnonymously:
			state.Omitted = true
			refusing = true
		case s.Diagnosis == cause.Unauthorized, s.Diagnosis == cause.ClientCertificate:
			refusing = true
		case s.Diagnosis.Serves():
			if !accepting || s.Since.Before(acceptedSince) {
				acceptedSince = s.Since
			}
			accepting = true
		}
	}
	if refusing {
		state.Refused = !accepting
	} else if accepting { // a gateway may respond to the probes itself
		state.Refused = c.requestWasRefused(acceptedSince)
	}
	return state
}

// requestWasRefused reports whether the latest request has recently got a 401 for the credential that is still in use.
// One from before the given time does not count: the health checks have recovered since, as after a revocation is lifted.
func (c *Cluster) requestWasRefused(after time.Time) bool {
	refused, at := c.route.LastRefusal()
	if time.Since(at) >= failureShownFor || at.Before(after) {
		return false
	}
	ended, cancel := context.WithCancel(context.Background())
	cancel() // the status waits for no plugin
	current, _ := c.kubeconfig.Lease(auth.Unattended(ended))
	return identityOfLease(current) == identityOfLease(refused)
}

// onRefresh implements [auth.KubeconfigOptions.OnRefresh].
func (c *Cluster) onRefresh(credential, result string) {
	if result != "ok" {
		c.fetchFailed.Store(new(time.Now()))
	}
	c.metrics.CredentialRefresh(credential, result)
}
