package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"net/url"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
)

// probeCredential gives the probes the cluster's own credential, without
// impersonation: the impersonated user may not be allowed to read the probe's path.
type probeCredential struct {
	kubeconfig *auth.Kubeconfig
	member     func(id string) *member
}

// tls returns the same pointer until the connection parameters change.
func (p probeCredential) tls(t health.Target) *tls.Config {
	if m := p.member(t.ID); m != nil {
		return m.tls
	}
	return nil
}

func (p probeCredential) authorize(ctx context.Context, t health.Target, h http.Header) error {
	lease, err := p.kubeconfig.Lease(auth.Unattended(ctx))
	if err != nil {
		return err
	}
	return p.set(ctx, h, t, lease)
}

// reauthorize is authorize after the API server has refused the credential.
func (p probeCredential) reauthorize(ctx context.Context, t health.Target, h http.Header) error {
	ctx = auth.Unattended(ctx)
	lease, err := p.kubeconfig.Lease(ctx)
	if err != nil {
		return err
	}
	if lease, err = p.kubeconfig.Refused(ctx, lease); err != nil {
		return err
	}
	return p.set(ctx, h, t, lease)
}

// errOtherCluster is why a probe is sent without the credential: the credential belongs
// to the current kubeconfig, and the server to the previous one.
var errOtherCluster = errors.New("the kubeconfig has just changed")

// set applies the same rules as for requests: no credential in clear text, and none
// for a server of another generation of the kubeconfig.
func (p probeCredential) set(ctx context.Context, h http.Header, t health.Target, lease *auth.Lease) error {
	m := p.member(t.ID)
	if m == nil || m.generation != lease.EndpointGeneration() {
		return errOtherCluster
	}
	setAuthorization(h, t.URL, lease)
	if sent, ok := ctx.Value(credentialKey{}).(*source.Identity); ok {
		*sent = source.Identify(lease.Authorization().Reveal(), source.CertificateDER(lease.Certificate()))
	}
	return nil
}

// credentialKey is a context key. Its *source.Identity gets a digest of the credential that is sent.
type credentialKey struct{}

func setAuthorization(h http.Header, server *url.URL, lease *auth.Lease) {
	if secret := lease.Authorization(); !secret.IsEmpty() && server.Scheme == "https" {
		h.Set("Authorization", secret.Reveal())
	}
}
