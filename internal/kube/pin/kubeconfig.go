package pin

import (
	"bytes"
	"context"
	"crypto/x509"
	"net/http"
	"reflect"
	"slices"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/kuberelay/kuberelay/auth"
)

// kubeconfig is what one load has returned, in the form in which two loads are compared.
type kubeconfig struct {
	config   *rest.Config // CAData holds the content of the CA file
	endpoint *auth.Endpoint
	lease    *auth.Lease // of a credential that is in the files; nil: a plugin fetches the credential
}

// describe reads the files that config names. It contacts nobody and runs no plugin.
func describe(ctx context.Context, config *rest.Config, userAgent string) (*kubeconfig, error) {
	opened, err := open(config, userAgent)
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	k := &kubeconfig{config: rest.CopyConfig(config), endpoint: opened.Endpoint()}
	k.config.CAData = k.endpoint.Authority // the file may change again before the caller reads it
	hasToken := config.BearerToken != "" || config.BearerTokenFile != ""
	hasPlugin := config.ExecProvider != nil || config.AuthProvider != nil
	if hasToken || !hasPlugin {
		k.lease, err = opened.Lease(ctx)
	}
	return k, err
}

func open(config *rest.Config, userAgent string) (*auth.Kubeconfig, error) {
	return auth.OpenKubeconfig(auth.KubeconfigOptions{
		Load: func() (*rest.Config, error) { return config, nil }, Name: "of the changed kubeconfig", UserAgent: userAgent,
	})
}

// sameServer reports whether the files alone show that both lead to the same server. A rotation of
// the CA passes if the old and the new certificate are listed together for a while.
func (k *kubeconfig) sameServer(other *kubeconfig) bool {
	return k.sameURL(other) && k.config.ServerName == other.config.ServerName && k.proxy() == other.proxy() &&
		k.verifies() == other.verifies() &&
		(bytes.Equal(k.endpoint.Authority, other.endpoint.Authority) || k.sharesCA(other))
}

func (k *kubeconfig) sameURL(other *kubeconfig) bool {
	return k.endpoint.URL.String() == other.endpoint.URL.String()
}

// proxy returns the address of the egress proxy, without its password; "" if there is none.
func (k *kubeconfig) proxy() string {
	via, _ := k.endpoint.Proxy(&http.Request{URL: k.endpoint.URL}) // open has checked it
	if via == nil {
		return ""
	}
	return via.Host
}

func (k *kubeconfig) verifies() bool {
	return k.endpoint.TLS != nil && !k.endpoint.TLS.InsecureSkipVerify
}

// sharesCA reports whether both name a CA with the same key. The system's
// CAs do not count: they issue certificates to anybody.
func (k *kubeconfig) sharesCA(other *kubeconfig) bool {
	// What cannot be parsed has no certificates.
	ours, _ := cert.ParseCertsPEM(k.endpoint.Authority)
	theirs, _ := cert.ParseCertsPEM(other.endpoint.Authority)
	return slices.ContainsFunc(ours, func(a *x509.Certificate) bool {
		return slices.ContainsFunc(theirs, func(b *x509.Certificate) bool {
			return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
		})
	})
}

// sameToken reports whether both hold the same token or password.
func (k *kubeconfig) sameToken(other *kubeconfig) bool {
	token := k.lease.Authorization()
	return !token.IsEmpty() && token.Equal(other.lease.Authorization())
}

// sameCredential reports whether both hold the same token, password or client certificate. An
// exec plugin does not count: many clusters may accept its tokens.
func (k *kubeconfig) sameCredential(other *kubeconfig) bool {
	if !k.sameLease(other) {
		return false
	}
	if k.sameToken(other) {
		return true
	}
	return k.lease != nil && !k.lease.TLSIdentity().IsZero()
}

func (k *kubeconfig) sameLease(other *kubeconfig) bool {
	if k.lease == nil || other.lease == nil {
		return k.lease == other.lease
	}
	return k.lease.Authorization().Equal(other.lease.Authorization()) && k.lease.TLSIdentity() == other.lease.TLSIdentity()
}

// equal reports whether the result of an identity check for k also holds for other.
func (k *kubeconfig) equal(other *kubeconfig) bool {
	return k.endpoint.Origin == other.endpoint.Origin && k.sameLease(other) &&
		reflect.DeepEqual(k.config.ExecProvider, other.config.ExecProvider)
}
