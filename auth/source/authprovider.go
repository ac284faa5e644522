package source

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	_ "k8s.io/client-go/plugin/pkg/client/auth" // Registers the auth providers: oidc.
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	providerTimeout = 60 * time.Second
	// providerRenew is how long before the expiry client-go's oidc provider itself
	// requests a new ID token; before that it returns the old one.
	providerRenew = 10 * time.Second
	providerUntil = 5 * time.Second
)

// provider is a legacy auth-provider of client-go. It is only an http.RoundTripper, so the
// header is taken from a request that is not sent.
type provider struct {
	name    string
	wrapped http.RoundTripper
	// busy holds an element while a call is in progress. client-go's provider takes no context, so
	// a call that hangs outlives its caller. No second call may start meanwhile.
	busy chan struct{}
}

var authProviderGuard = guard.At("auth provider")

func providerSource(c *rest.Config) (*Source, error) {
	parts := []string{"auth-provider", c.Host, c.AuthProvider.Name}
	for _, key := range slices.Sorted(maps.Keys(c.AuthProvider.Config)) {
		parts = append(parts, key, c.AuthProvider.Config[key])
	}
	id := Identify(parts...)
	// client-go caches providers for the whole process, by cluster address, issuer and client ID,
	// so it would give one user another's token (kubernetes/kubernetes#78509). Adding the digest
	// gives each user a different address.
	ap, err := rest.GetAuthProvider(c.Host+"#"+hex.EncodeToString(id[:]), c.AuthProvider, c.AuthConfigPersister)
	if err != nil {
		return nil, providerError(c.AuthProvider.Name)
	}
	p := &provider{name: c.AuthProvider.Name, busy: make(chan struct{}, 1)}
	p.wrapped = ap.WrapTransport(echoHeaders{})
	return &Source{
		Kind:     "auth-provider " + p.name,
		Identity: id,
		Fetch:    p.fetch,
		Timeout:  providerTimeout,
	}, nil
}

// removedProviders maps the providers that Kubernetes 1.26 removed to the exec plugins that replace them.
var removedProviders = map[string]string{
	"gcp":   "gke-gcloud-auth-plugin, and run gcloud container clusters get-credentials again",
	"azure": "Azure's kubelogin, and run kubelogin convert-kubeconfig",
}

// providerError explains why a provider cannot be used. client-go's own error is not passed on,
// because it may quote secret settings.
func providerError(name string) error {
	if replacement, removed := removedProviders[name]; removed {
		return fmt.Errorf("auth-provider %s was removed in Kubernetes 1.26: install %s", name, replacement)
	}
	return fmt.Errorf("auth-provider %s: invalid settings, see the provider's documentation", name)
}

// echoHeaders is a transport that sends nothing, and responds with the request's headers.
type echoHeaders struct{}

func (echoHeaders) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusNoContent, Header: r.Header, Body: http.NoBody, Request: r}, nil
}

func (p *provider) fetch(ctx context.Context) (*Credential, error) {
	select {
	case p.busy <- struct{}{}:
	case <-ctx.Done():
		return nil, fmt.Errorf("no response: %w", context.Cause(ctx))
	}
	type result struct {
		authorization string
		err           error
	}
	done := make(chan result, 1)
	a := result{err: guard.ErrPanicked}
	authProviderGuard.Go(func() { a.authorization, a.err = p.authorization(ctx) }, func() { done <- a; <-p.busy })
	select {
	case a := <-done:
		if a.err != nil {
			return nil, a.err
		}
		return providerCredential(a.authorization)
	case <-ctx.Done():
		return nil, fmt.Errorf("no response: %w", context.Cause(ctx))
	}
}

// authorization gets the Authorization header from the provider. Its error text is not passed on: it
// quotes the issuer's response, which may contain tokens.
func (p *provider) authorization(ctx context.Context) (string, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://kubernetes.invalid/", nil)
	if err != nil {
		return "", err
	}
	resp, err := p.wrapped.RoundTrip(req)
	if err != nil {
		return "", errors.New("cannot obtain a token: log in again, then check with kubectl get --raw /version")
	}
	_ = resp.Body.Close() // http.NoBody
	return resp.Header.Get("Authorization"), nil
}

func providerCredential(authorization string) (*Credential, error) {
	token, ok := strings.CutPrefix(authorization, "Bearer ")
	if !ok {
		return nil, errors.New("the provider returned no bearer token")
	}
	c, err := bearerCredential(token)
	if err != nil {
		return nil, err
	}
	if e := c.Validity.Expiry; !e.IsZero() {
		c.Validity.RenewAt = e.Add(-providerRenew)
		c.Validity.Until = e.Add(-providerUntil)
		c.Validity = c.Validity.atLeastBriefly(time.Now())
	}
	return c, nil
}
