// Package readiness decides whether a host's listeners, credentials and issuers let it serve the
// clients of a cluster.
//
// All hosts share one configuration, so a failure that makes one unready usually makes all unready.
// A host therefore stays ready as long as it can serve any client that a load balancer may send.
package readiness

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

// maxCauses bounds the causes in an error, since each client may have a credential of its own.
const maxCauses = 5

// Host is the state of a host at one moment. Config, GrantIndex and the functions are required.
type Host struct {
	Config     *config.Configuration
	GrantIndex GrantIndex // of Config
	Now        time.Time
	// Sockets is why nobody can connect to a listener's Unix socket, or nil.
	Sockets error
	// Keyless has the URLs of the issuers for which the host has no usable JWKS.
	Keyless []string
	// CredentialErr returns an error if a grant's credential is unavailable, or the cluster is known to refuse it.
	CredentialErr func(*config.Grant) error
	// Revoked reports whether an operator has revoked a client.
	Revoked func(client string) bool

	allListeners, networkListeners listenerIndex
}

// Err returns why a load balancer should send no clients of a cluster to the host, or nil.
func (h *Host) Err(cluster string) error {
	_, err := h.listenersErr(cluster)
	return errors.Join(err, errors.Join(h.Grants(cluster).causes...))
}

// OutageErr is like [Host.Err], but ignores a broken listener while another one serves the cluster. Its causes do
// not begin with the cluster's name.
func (h *Host) OutageErr(cluster string) error {
	var causes []error
	if anotherWorks, err := h.listenersErr(cluster); !anotherWorks {
		causes = append(causes, err)
	}
	for _, cause := range h.Grants(cluster).causes {
		if named, ok := errors.AsType[*ClusterError](cause); ok {
			cause = named.Err
		}
		causes = append(causes, cause)
	}
	return errors.Join(causes...)
}

// ClusterError adds a cluster's name to an error that would not say which cluster it is about.
type ClusterError struct {
	Cluster string
	Err     error
}

func (e *ClusterError) Error() string { return "cluster " + e.Cluster + ": " + e.Err.Error() }

// AllUseKubeconfig reports whether a cluster has no client whose requests get another credential than that of its
// kubeconfig.
func (h *Host) AllUseKubeconfig(cluster string) bool {
	for _, g := range h.GrantIndex[cluster] {
		if !g.grant.KubeconfigUser {
			return false
		}
	}
	return !h.allListeners.serving(cluster).passes
}

// Grants says on which grants a host's readiness for a cluster depends. It is zero if the cluster has no clients, or
// has a listener whose clients need no grant.
type Grants struct {
	// Usable is the first grant with which the host can serve a client, as far as it knows.
	Usable *config.Grant
	// Failing is set if there is no such grant. Repairing one of them is enough. It may have duplicates.
	Failing []*config.Grant
	causes  []error
}

func (g *Grants) addFailing(grant *config.Grant, cause error) {
	g.Failing = append(g.Failing, grant)
	sameCause := func(c error) bool { return c.Error() == cause.Error() }
	if len(g.causes) < maxCauses && !slices.ContainsFunc(g.causes, sameCause) {
		g.causes = append(g.causes, cause)
	}
}

// Grants looks for a grant with which the host can serve a client of a cluster.
func (h *Host) Grants(cluster string) Grants {
	// Local clients count only if no client can arrive over the network.
	for _, listeners := range []listenerSet{h.networkListeners.preferred(cluster), h.allListeners.serving(cluster)} {
		if listeners.needsNoGrant {
			return Grants{}
		}
		if !listeners.exists {
			continue
		}
		// A grant with onRequest is usually not in use, so it counts only if there are no other grants.
		for _, onRequest := range []bool{false, true} {
			grants := h.grantsWith(cluster, identify.NewAccepted(listeners.methods), onRequest)
			if grants.Usable != nil || grants.Failing != nil {
				return grants
			}
		}
	}
	return Grants{}
}

// grantsWith is [Host.Grants] for the clients that authenticate by one of the accepted methods,
// and for the grants either with or without onRequest.
func (h *Host) grantsWith(cluster string, accepted identify.Accepted, onRequest bool) Grants {
	var grants Grants
	for _, g := range h.GrantIndex[cluster] {
		if (g.grant.OnRequest != nil) != onRequest {
			continue
		}
		for i := range g.client.Match {
			match := &g.client.Match[i]
			if !accepted.Has(match.Method()) || h.expired(match.Expires) || h.Revoked(g.client.Name) {
				continue
			}
			err := h.failure(match, g.grant)
			if err == nil {
				return Grants{Usable: g.grant}
			}
			grants.addFailing(g.grant, err)
		}
	}
	return grants
}

// failure returns why requests would fail if they were authenticated by match and sent with grant, or nil.
func (h *Host) failure(match *identify.Match, grant *config.Grant) error {
	if match.OIDC != nil {
		if url := match.OIDC.Settings(h.Config.Issuers).URL; slices.Contains(h.Keyless, url) {
			return &ClusterError{Cluster: grant.Cluster, Err: fmt.Errorf("this host has no keys of issuer %s", url)}
		}
	}
	return h.CredentialErr(grant)
}

func (h *Host) expired(expires time.Time) bool { return !expires.IsZero() && h.Now.After(expires) }
