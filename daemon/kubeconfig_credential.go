package daemon

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/cred/unavailable"
)

// kubeconfigCredentialStatus returns the status of the credential in a cluster's kubeconfig. worthListing is false
// unless it fails, or is read from a file and has an expiry.
func kubeconfigCredentialStatus(cfg *config.Configuration, c *cluster.Cluster, name string) (s admin.CredentialStatus, worthListing bool) {
	s = admin.CredentialStatus{Name: name, Cluster: c.Config().Name}
	if at, fromFile := c.CredentialExpiry(); fromFile && !at.IsZero() {
		s.ExpiresAt = at
		s.FromFile = true
	}
	state := c.CredentialState()
	s.Unavailable = state.Err != nil || (s.FromFile && time.Now().After(s.ExpiresAt))
	if !s.Unavailable && !state.Refused {
		return s, s.FromFile
	}
	problem := "refused by cluster " + s.Cluster
	switch {
	case state.Err != nil:
		problem = string(unavailable.ReasonOf(state.Err))
	case s.Unavailable:
		problem = string(unavailable.Expired)
	}
	why := kubeconfigCredentialCause(state, s.Unavailable, clientsUseKubeconfig(cfg, s.Cluster))
	s.Cause = string(why)
	s.Problem = problem
	s.Error = problem + "; " + why.Text()
	s.Refused = why == cause.CredentialRefused
	return s, true
}

func kubeconfigCredentialCause(state cluster.CredentialState, isUnavailable, usedByClients bool) cause.Cause {
	switch {
	case state.Stale:
		return cause.KubeconfigUntried
	case usedByClients && state.Err != nil:
		return cause.KubeconfigUnavailable
	case usedByClients && isUnavailable: // it is still sent
		return cause.KubeconfigExpired
	case usedByClients:
		return cause.CredentialRefused
	case state.Refused && state.Omitted:
		return cause.ProbeCredentialRefused
	case state.Refused:
		return cause.ProbeCredentialNeeded
	}
	return cause.ProbeCredentialUnavailable
}

// clientsUseKubeconfig reports whether clients' requests get the credential of a cluster's kubeconfig.
func clientsUseKubeconfig(cfg *config.Configuration, cluster string) bool {
	addsIt := func(l config.Listener) bool { return l.Mode == config.Single && l.Cluster == cluster }
	usesIt := func(g config.Grant) bool { return g.KubeconfigUser && g.Cluster == cluster }
	return slices.ContainsFunc(cfg.Listeners, addsIt) ||
		slices.ContainsFunc(cfg.Clients, func(c config.Client) bool { return slices.ContainsFunc(c.Grants, usesIt) })
}
