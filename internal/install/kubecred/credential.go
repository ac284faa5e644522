// Package kubecred copies a token or client certificate out of a kubeconfig that it does not trust,
// verifies it at a cluster, and encodes it for storage. It runs no program that a kubeconfig names.
package kubecred

import (
	"crypto/tls"
	"fmt"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
)

// A stored credential is a kubeconfig with one context and one user, and refers to no other file.
// The user's entry has the name that the cluster reported. Every later release must open this format.
const (
	// userContext is the context of a user's credential, which has no cluster.
	userContext = "kuberelay-user"
	// healthContext marks a cluster's kubeconfig as written by kuberelay init --own-credentials.
	healthContext = "kuberelay-health-checks"
	// unknownUser is the user name if the cluster reports none, as some do before Kubernetes 1.27.
	unknownUser = "(unknown)"
)

// Credential is a bearer token, a client certificate with its key, or both.
type Credential struct {
	// User is the user name that the cluster has reported.
	User string

	token, key  secret.String
	certificate string // in PEM, like key
}

func credentialOf(u *api.AuthInfo) *Credential {
	return &Credential{
		token: secret.New(u.Token), certificate: string(u.ClientCertificateData), key: secret.New(string(u.ClientKeyData)),
	}
}

func (c *Credential) authInfo() *api.AuthInfo {
	return &api.AuthInfo{
		Token: c.token.Reveal(), ClientCertificateData: []byte(c.certificate), ClientKeyData: []byte(c.key.Reveal()),
	}
}

func (c *Credential) keyPair() (tls.Certificate, error) {
	return tls.X509KeyPair([]byte(c.certificate), []byte(c.key.Reveal()))
}

// Kind is "certificate" or "token". An API server that gets both uses the certificate.
func (c *Credential) Kind() string {
	if c.certificate != "" {
		return "certificate"
	}
	return "token"
}

// Expires returns when the token or the certificate expires, whichever is first; zero if neither says.
func (c *Credential) Expires() time.Time {
	at := expiry.OfToken(c.token.Reveal())
	if pair, err := c.keyPair(); err == nil && (at.IsZero() || pair.Leaf.NotAfter.Before(at)) {
		return pair.Leaf.NotAfter
	}
	return at
}

// Equal reports whether both have the same token and certificate.
func (c *Credential) Equal(other *Credential) bool {
	return c.token.Reveal() == other.token.Reveal() && c.certificate == other.certificate
}

// SameUser reports whether both are known to authenticate as one user.
func (c *Credential) SameUser(other *Credential) bool {
	if c.Equal(other) {
		return true
	}
	return c.User == other.User && c.HasUser()
}

// HasUser reports whether the cluster has reported a user name for the credential.
func (c *Credential) HasUser() bool { return c.User != unknownUser }

// String describes the credential, as in: a token of the user "ann", with no known expiry.
func (c *Credential) String() string {
	validity := "with no known expiry"
	if at := c.Expires(); !at.IsZero() {
		validity = "which expires at " + at.UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("a %s of the user %q, %s", c.Kind(), c.User, validity)
}

// Encode returns the stored form of a user's credential.
func (c *Credential) Encode() ([]byte, error) { return clientcmd.Write(c.kubeconfig(userContext, "")) }

// EncodeForHealthChecks returns a cluster's kubeconfig with the credential.
func (c *Credential) EncodeForHealthChecks(cluster string, server *api.Cluster) ([]byte, error) {
	k := c.kubeconfig(healthContext, cluster)
	k.Clusters = map[string]*api.Cluster{cluster: server}
	return clientcmd.Write(k)
}

func (c *Credential) kubeconfig(context, cluster string) api.Config {
	return api.Config{
		AuthInfos:      map[string]*api.AuthInfo{c.User: c.authInfo()},
		Contexts:       map[string]*api.Context{context: {Cluster: cluster, AuthInfo: c.User}},
		CurrentContext: context,
	}
}

// Load reads what [Credential.Encode] has written; nil if the file is unreadable or something else.
func Load(path string) *Credential { return load(path, userContext) }

// LoadForHealthChecks is [Load] for [Credential.EncodeForHealthChecks].
func LoadForHealthChecks(path string) *Credential { return load(path, healthContext) }

func load(path, context string) *Credential {
	k, err := kubeconfigfile.Load(path)
	if err != nil || k.Contexts[context] == nil {
		return nil
	}
	name := k.Contexts[context].AuthInfo
	if k.AuthInfos[name] == nil {
		return nil
	}
	c := credentialOf(k.AuthInfos[name])
	c.User = name
	return c
}
