package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
)

// probeTLS returns the TLS configuration for a probe. The pointer stays the same until the connection
// parameters change.
func (c *Cluster) probeTLS(t health.Target) *tls.Config {
	if m := c.member(t.ID); m != nil {
		return m.tls
	}
	return nil
}

// authorizeProbe adds the kubeconfig's credential to a probe. It does not impersonate, because the
// impersonated user may not be allowed to read the probe's path.
func (c *Cluster) authorizeProbe(ctx context.Context, t health.Target, h http.Header) error {
	lease, err := c.kubeconfig.Lease(auth.Unattended(ctx))
	if err != nil {
		probeRequestsOf(ctx).unavailable = ctx.Err() == nil
		return err
	}
	return c.setProbeCredential(ctx, h, t, lease)
}

// reauthorizeProbe replaces the credential that the API server has rejected. A client's request may have done
// so already, and the rejection says nothing about the new one.
func (c *Cluster) reauthorizeProbe(ctx context.Context, t health.Target, h http.Header) error {
	lease, err := c.kubeconfig.Refused(auth.Unattended(ctx), probeRequestsOf(ctx).lease)
	if err != nil {
		return err
	}
	return c.setProbeCredential(ctx, h, t, lease)
}

// errKubeconfigChanged means that a server or a response belongs to the previous kubeconfig, and so
// possibly to another cluster.
var errKubeconfigChanged = errors.New("the kubeconfig has just changed")

// setProbeCredential applies the same rules as for requests: the credential is never sent in clear
// text, or to a server from another generation of the kubeconfig.
func (c *Cluster) setProbeCredential(ctx context.Context, h http.Header, t health.Target, lease *auth.Lease) error {
	m := c.member(t.ID)
	if m == nil || m.generation != lease.EndpointGeneration() {
		return errKubeconfigChanged
	}
	setAuthorization(h, t.URL, lease)
	probeRequestsOf(ctx).lease = lease
	return nil
}

func setAuthorization(h http.Header, server *url.URL, lease *auth.Lease) {
	if secret := lease.Authorization(); !secret.IsEmpty() && server.Scheme == "https" {
		h.Set("Authorization", secret.Reveal())
	}
}
