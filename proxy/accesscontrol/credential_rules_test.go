package accesscontrol

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// fixedToken returns credentials whose lease belongs to the endpoint generation 0.
func fixedToken(token string) forward.Credentials { return clientToken{auth.CallerLease(token)} }

// tokenIssuedBy returns a service account's token from the generation 0 of a cluster.
func tokenIssuedBy(t *testing.T, cluster string) forward.Credentials {
	t.Helper()
	account := &auth.ServiceAccountToken{Credential: "broker", Cluster: cluster, Namespace: "a", ServiceAccount: "dev"}
	c, err := auth.OpenCredential(auth.CredentialOptions{
		Config: auth.CredentialConfig{Name: "dev", ServiceAccountToken: account},
		Post: func(context.Context, string, string, string, []byte) (source.Answer, error) {
			expiry := time.Now().Add(time.Hour).Format(time.RFC3339)
			body := fmt.Appendf(nil, `{"kind":"TokenRequest","apiVersion":"authentication.k8s.io/v1",`+
				`"status":{"token":"issued","expirationTimestamp":%q}}`, expiry)
			return source.Answer{Status: http.StatusCreated, Body: body}, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func serverOfProd(t *testing.T, scheme string, generation uint64) *upstream.Upstream {
	u := upstream.New(upstream.Options{Cluster: "prod", URL: &url.URL{Scheme: scheme, Host: "server"}, Generation: generation})
	t.Cleanup(u.Close)
	return u
}

// admitWith admits a request under a grant that has the credentials of terms.
func admitWith(t *testing.T, terms Terms) (*Listener, *Request) {
	t.Helper()
	terms.Cluster = clusterNamed("prod")
	terms.Policy = policyFor(t, "pods/exec")
	return admitDev(t, devAccess(t, &Grant{Terms: terms}))
}

func TestWhichServersGetAGrantsCredential(t *testing.T) {
	var (
		configured = Terms{Credentials: fixedToken("configured")}
		kubeconfig = Terms{Credentials: fixedToken("kubeconfig"), KubeconfigUser: true}
		issued     = Terms{Credentials: tokenIssuedBy(t, "prod")}
		callers    = Terms{Credentials: fixedToken("configured"), Caller: true}
	)
	for name, test := range map[string]struct {
		terms      Terms
		scheme     string
		generation uint64
		token      string
		err        error
	}{
		"a configured token goes to any generation":    {configured, "https", 1, "configured", nil},
		"but not over plain HTTP":                      {configured, "http", 0, "", forward.ErrPlainHTTP},
		"a kubeconfig's token goes to its generation":  {kubeconfig, "https", 0, "kubeconfig", nil},
		"but not to the kubeconfig's next cluster":     {kubeconfig, "https", 1, "", forward.ErrGeneration},
		"a service account's token goes to its issuer": {issued, "https", 0, "issued", nil},
		"but not to the issuer's successor":            {issued, "https", 1, "", forward.ErrGeneration},
		"a grant for the caller's token sends that":    {callers, "https", 0, devToken, nil},
	} {
		_, r := admitWith(t, test.terms)
		lease, err := r.Sender.LeaseAt(t.Context(), serverOfProd(t, test.scheme, test.generation))
		if !errors.Is(err, test.err) {
			t.Errorf("%s: the error is %v, want %v", name, err, test.err)
		}
		if err == nil && lease.Authorization().Reveal() != "Bearer "+test.token {
			t.Errorf("%s: the lease has another token", name)
		}
	}
}

// The cluster's own connections have the kubeconfig's client certificate, whose user the API server prefers to a token's.
func TestOnlyTheKubeconfigsUserGetsTheClustersOwnConnections(t *testing.T) {
	u := serverOfProd(t, "https", 0)
	for _, kubeconfigUser := range []bool{false, true} {
		_, r := admitWith(t, Terms{KubeconfigUser: kubeconfigUser})
		r.Lease = auth.CallerLease("token")
		if own := r.Sender.Connections(u) == u.Own(); own != kubeconfigUser {
			t.Errorf("the kubeconfig's user: %t; the cluster's own connections: %t", kubeconfigUser, own)
		}
	}
}

func TestAReplacedCredentialEndsAnAttemptButNotItsStream(t *testing.T) {
	l, r := admitWith(t, Terms{Credentials: fixedToken("first")})
	terms := r.Caller.Grant.Terms
	terms.Credentials = fixedToken("second")
	l.Shared.Access.Store(devAccess(t, &Grant{Terms: terms}))
	if got := reasonOf(r.Permit.Check()); got != flight.CloseCredential {
		t.Errorf("before an attempt: ended with %q, want %q", got, flight.CloseCredential)
	}
	if ended := r.Permit.Renew(); ended != nil || r.Sender.Credentials() != terms.Credentials {
		t.Errorf("the stream does not continue with the new credential: %v", ended)
	}
}

// After a refusal, a client would conclude that its write had no effect.
func TestAMissingCredentialOfAGrantCountsAsALostResponseIfAnAttemptMayHaveBeenProcessed(t *testing.T) {
	for _, kubeconfigUser := range []bool{false, true} {
		for _, maybeProcessed := range []bool{false, true} {
			_, r := admitWith(t, Terms{KubeconfigUser: kubeconfigUser})
			f := r.Sender.NoCredential(errors.New("the plugin has failed"), maybeProcessed)
			if lost := f.Answer.Cause == localreply.CauseLost; lost != maybeProcessed {
				t.Errorf("the kubeconfig's user: %t, may have been processed: %t: %+v", kubeconfigUser, maybeProcessed, f.Answer)
			}
		}
	}
}

func TestASingleListenersCredentialGoesOnlyToItsGeneration(t *testing.T) {
	c := clusterNamed("prod")
	c.Credentials = fixedToken("kubeconfig")
	for name, held := range map[string]*auth.Lease{"a new lease": nil, "the lease of an earlier attempt": auth.CallerLease("held")} {
		for generation, want := range []error{nil, forward.ErrGeneration} {
			r := singleWatch(t, c, nil)
			r.Lease = held
			if _, err := r.Sender.LeaseAt(t.Context(), serverOfProd(t, "https", uint64(generation))); !errors.Is(err, want) {
				t.Errorf("%s at the generation %d: the error is %v, want %v", name, generation, err, want)
			}
		}
	}
}

func TestAResumedWatchAtASingleListenerGetsTheCurrentCredential(t *testing.T) {
	next := &Listener{Cluster: clusterNamed("prod"), APIPrefix: "/"}
	next.Cluster.Credentials = fixedToken("second")
	r := singleWatch(t, clusterNamed("prod"), next)
	r.Lease = auth.CallerLease("first")
	if ended := r.Permit.Renew(); ended != nil {
		t.Fatal(ended)
	}
	lease, err := r.Sender.LeaseAt(t.Context(), serverOfProd(t, "https", 0))
	if err != nil || lease.Authorization().Reveal() != "Bearer second" {
		t.Errorf("the lease lacks the current token: %v", err)
	}
}
