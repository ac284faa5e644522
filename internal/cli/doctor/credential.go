package doctor

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/rbac"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

// credentialTimeout is slightly longer than the default timeout of a plugin,
// which may itself make requests.
const credentialTimeout = 25 * time.Second

// describe names the kinds of credential in a lease, without their values; ""
// if there are none.
func describe(l *auth.Lease) string {
	switch certificate := l.Certificate() != nil; {
	case !l.Authorization().IsEmpty() && certificate:
		return "a token and a client certificate"
	case !l.Authorization().IsEmpty():
		return "a token"
	case certificate:
		return "a client certificate"
	}
	return ""
}

// opened are the credentials of a configuration, and the clusters they are for.
type opened struct {
	d     *doctor
	sites map[string]*site
	live  map[string]*auth.Credential
}

// openCredentials opens all credentials. It also returns the errors of those that
// cannot be opened.
func (d *doctor) openCredentials(cfg *config.Configuration, sites map[string]*site) (*opened, map[string]error) {
	o := &opened{d: d, sites: sites, live: make(map[string]*auth.Credential)}
	broken := make(map[string]error)
	for _, c := range cfg.Credentials {
		live, err := auth.OpenCredential(auth.CredentialOptions{Config: c, Post: o.post})
		if err != nil {
			broken[c.Name] = err
			continue
		}
		o.live[c.Name] = live
	}
	return o, broken
}

func (o *opened) close() {
	for _, live := range o.live {
		live.Close()
	}
}

// credentials examines the credentials that grants name: whether they can be
// obtained, and whether the cluster allows what the grants need.
func (d *doctor) credentials(ctx context.Context, cfg *config.Configuration, sites map[string]*site) []Finding {
	o, broken := d.openCredentials(cfg, sites)
	defer o.close()
	found := each(cfg.Clusters, func(c config.Cluster) []Finding {
		if s := sites[c.Name]; s != nil {
			return prober(ctx, cfg, s)
		}
		return nil
	})
	return append(found, each(cfg.Credentials, func(c auth.CredentialConfig) []Finding {
		f := &findings{of: "credential " + c.Name}
		if c.Caller {
			f.ok("credential", "is each client's own token")
			return f.list
		}
		if err := broken[c.Name]; err != nil {
			f.fail("credential", "correct what the configuration says of it", "%v", err)
			return f.list
		}
		lease := o.lease(ctx, f, c)
		if lease == nil {
			return f.list
		}
		for _, needs := range rbac.Of(cfg, c.Name) {
			if s := sites[needs.Cluster]; s != nil {
				o.checkRights(ctx, f, s, lease, needs, rbac.ActingVerbs(cfg, needs, "default"))
			}
		}
		return f.list
	})...)
}

// lease gets the credential as the daemon would.
func (o *opened) lease(ctx context.Context, f *findings, c auth.CredentialConfig) *auth.Lease {
	timeout := credentialTimeout
	if c.Exec != nil && c.Exec.Timeout > 0 {
		timeout = c.Exec.Timeout + time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	lease, err := o.live[c.Name].Lease(ctx)
	if err != nil {
		do := "check the content of its files"
		switch {
		case c.Exec != nil:
			do = "run the plugin by hand, as kuberelay's user and with its environment"
		case c.ServiceAccountToken != nil:
			do = fmt.Sprintf("does the service account exist, and may credential %s create tokens for it (verb create on serviceaccounts/token)?", c.ServiceAccountToken.Credential)
		}
		f.fail("credential", do, "it cannot be obtained: %v", err)
		return nil
	}
	what, expires := describe(lease), lease.Expiry()
	if leaf := leaf(lease); leaf != nil && expires.IsZero() {
		expires = leaf.NotAfter
	}
	o.d.validity(f, what, expires, lasting(c, expires))
	return lease
}

// validity reports a credential's kind and expiry. A lasting one is not renewed
// automatically.
func (d *doctor) validity(f *findings, what string, expires time.Time, lasting bool) {
	switch left := expires.Sub(d.now()); {
	case expires.IsZero():
		f.ok("credential", "%s", what)
	case left < 0:
		f.fail("credential", d.howToRenewCredential("renew it: API servers refuse it"), "%s, %s", what, d.until(expires))
	case left < expiry.Soon && lasting:
		f.warn("credential", d.howToRenewCredential("renew it in time: this does not happen automatically"), "%s, %s", what, d.until(expires))
	default:
		f.ok("credential", "%s, %s", what, d.until(expires))
	}
}

func leaf(l *auth.Lease) *x509.Certificate {
	c := l.Certificate()
	if c == nil || len(c.Certificate) == 0 {
		return nil
	}
	parsed, err := x509.ParseCertificate(c.Certificate[0])
	if err != nil {
		return nil
	}
	return parsed
}

// lasting reports whether nothing renews a credential: no plugin, not the
// cluster, and no job that rewrites its file every few days.
func lasting(c auth.CredentialConfig, expires time.Time) bool {
	path := c.TokenFile
	if c.ClientCertificate != nil {
		path = c.ClientCertificate.CertFile
	}
	return path != "" && old(path, expires)
}

// lasting is the same for the kubeconfig's user.
func (s *site) lasting(expires time.Time) bool {
	c, err := s.config.Connection.Load()
	if err != nil || c.ExecProvider != nil || c.AuthProvider != nil {
		return false
	}
	var files []string
	switch {
	case len(c.CertData) == 0 && c.CertFile != "":
		files = []string{c.CertFile}
	case c.BearerTokenFile != "":
		files = []string{c.BearerTokenFile}
	case s.config.Connection.Files != nil:
		files = s.config.Connection.Files()
	}
	return len(files) == 0 || slices.ContainsFunc(files, func(path string) bool { return old(path, expires) })
}

// shortLived is the longest lifetime of a credential that a job is assumed to renew.
const shortLived = 14 * 24 * time.Hour

// old reports whether a file was written long before its content expires.
func old(path string, expires time.Time) bool {
	info, err := os.Stat(path)
	return err == nil && expires.Sub(info.ModTime()) > shortLived
}

// post sends a request for one credential with another.
func (o *opened) post(ctx context.Context, cluster, credential, path string, body []byte) (source.Answer, error) {
	s, with := o.sites[cluster], o.live[credential]
	switch {
	case s == nil:
		return source.Answer{}, fmt.Errorf("cannot send requests to cluster %s", cluster)
	case with == nil:
		return source.Answer{}, fmt.Errorf("cannot obtain credential %s", credential)
	}
	lease, err := with.Lease(ctx)
	if err != nil {
		return source.Answer{}, err
	}
	a, err := s.ask(ctx, lease, http.MethodPost, path, body)
	return source.Answer{Body: a.body, Status: a.code, Generation: s.endpoint.Generation}, err
}

// whoami returns the user that the cluster identifies a credential as, "" if
// unknown. Only a refused credential is an error.
func (s *site) whoami(ctx context.Context, lease *auth.Lease) (string, error) {
	name, err := s.poster(ctx, lease).User(nil)
	if errors.Is(err, whoami.ErrUnknown) {
		return "", nil
	}
	return name, err
}

// poster returns a func that sends requests with a credential, as any user.
func (s *site) poster(ctx context.Context, lease *auth.Lease) whoami.Post {
	return func(as *header.As, path string, body []byte) (int, []byte, error) {
		impersonating := *s
		impersonating.as = as
		a, err := impersonating.ask(ctx, lease, http.MethodPost, path, body)
		return a.code, a.body, err
	}
}
