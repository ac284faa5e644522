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
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
	"github.com/kuberelay/kuberelay/internal/cred/usercred"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
)

// credentialTimeout is slightly longer than the default timeout of a plugin,
// which may itself make requests.
const credentialTimeout = 25 * time.Second

// credentialKind names the kinds of credential in a lease, without their values; ""
// if there are none.
func credentialKind(l *auth.Lease) string {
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

// credentialSet holds a configuration's opened credentials, and the clusters that they are for.
type credentialSet struct {
	d      *doctor
	states map[string]*clusterState
	live   map[string]*auth.Credential
	users  identities
}

// openCredentials opens all credentials. It also returns the errors of those that
// cannot be opened.
func (d *doctor) openCredentials(
	cfg *config.Configuration, states map[string]*clusterState,
) (*credentialSet, map[string]error) {
	o := &credentialSet{d: d, states: states, live: make(map[string]*auth.Credential)}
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

func (o *credentialSet) close() {
	for _, live := range o.live {
		live.Close()
	}
}

// credentials examines the credentials that grants name: whether they can be
// obtained, and whether the cluster allows what the grants need.
func (d *doctor) credentials(ctx context.Context, cfg *config.Configuration, states map[string]*clusterState) []Finding {
	o, broken := d.openCredentials(cfg, states)
	defer o.close()
	found := inParallel(cfg.Clusters, func(c config.Cluster) []Finding {
		if s := states[c.Name]; s != nil {
			return checkProbeUser(ctx, cfg, s)
		}
		return nil
	})
	needsOf := rbac.ByCredential(cfg)
	found = append(found, inParallel(cfg.Credentials, func(c auth.CredentialConfig) []Finding {
		f := &findings{of: "credential " + c.Name}
		if c.Caller {
			f.ok("credential", "is each client's own token")
			return f.list
		}
		if err := broken[c.Name]; err != nil {
			if slices.Contains(d.unusable, c.Name) {
				return nil
			}
			f.fail("credential", "correct what the configuration says of it", "%v", err)
			return f.list
		}
		lease := o.lease(ctx, f, c)
		if lease == nil {
			return f.list
		}
		for _, needs := range needsOf[c.Name] {
			if s := states[needs.Cluster]; s != nil {
				o.checkPermissions(ctx, f, reviewer{s, f.of, lease}, cfg, needs, c)
			}
		}
		return f.list
	})...)
	for i := range cfg.Clusters {
		found = append(found, o.users.shared(cfg, cfg.Clusters[i].Name)...)
	}
	return found
}

// kubeconfigOf returns the path of a credential's kubeconfig; "" if it has none.
func kubeconfigOf(c auth.CredentialConfig) string {
	if c.Kubeconfig == nil {
		return ""
	}
	return c.Kubeconfig.Path
}

// lease gets the credential as the daemon would.
func (o *credentialSet) lease(ctx context.Context, f *findings, c auth.CredentialConfig) *auth.Lease {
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
		case usercred.IsFile(kubeconfigOf(c)):
			do = o.d.howToRenewCredential("renew it", kubeconfigOf(c))
		case c.Exec != nil:
			do = "run the plugin by hand, as kuberelay's user and with its environment"
		case c.ServiceAccountToken != nil:
			do = fmt.Sprintf("does the service account exist, and may credential %s create tokens for it (verb create on serviceaccounts/token)?",
				c.ServiceAccountToken.Credential)
		}
		f.fail("credential", do, "it cannot be obtained: %v", err)
		return nil
	}
	what := credentialKind(lease)
	expires := lease.Expiry()
	if leaf := leaf(lease); leaf != nil && expires.IsZero() {
		expires = leaf.NotAfter
	}
	o.d.validity(f, what, expires, needsManualRenewal(c, expires), kubeconfigOf(c))
	return lease
}

// validity reports a credential's kind and expiry. manual means that it is not renewed automatically.
// kubeconfig is the path of the credential's kubeconfig, if it has one.
func (d *doctor) validity(f *findings, what string, expires time.Time, manual bool, kubeconfig string) {
	switch left := expires.Sub(d.now()); {
	case expires.IsZero():
		f.ok("credential", "%s", what)
	case left < 0:
		f.fail("credential", d.howToRenewCredential("renew it: API servers refuse it", kubeconfig),
			"%s, %s", what, d.until(expires))
	case left < expiry.Soon && manual:
		f.warn("credential", d.howToRenewCredential("renew it in time: this does not happen automatically", kubeconfig),
			"%s, %s", what, d.until(expires))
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

// needsManualRenewal reports whether nothing renews a credential: no plugin, not the
// cluster, and no job that rewrites its file every few days.
func needsManualRenewal(c auth.CredentialConfig, expires time.Time) bool {
	path := c.TokenFile
	if c.ClientCertificate != nil {
		path = c.ClientCertificate.CertFile
	}
	if path != "" && isLongLived(path, expires) {
		return true
	}
	return usercred.IsFile(kubeconfigOf(c))
}

// needsManualRenewal reports whether nothing renews the credential of the kubeconfig's user.
func (s *clusterState) needsManualRenewal(expires time.Time) bool {
	c, err := s.config.Connection.Load()
	if err != nil || c.ExecProvider != nil || c.AuthProvider != nil {
		return false
	}
	if kubecred.LoadForHealthChecks(s.config.Kubeconfig.Path) != nil {
		return true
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
	return len(files) == 0 || slices.ContainsFunc(files, func(path string) bool { return isLongLived(path, expires) })
}

// shortLived is the longest lifetime of a credential that a job is assumed to renew.
const shortLived = 14 * 24 * time.Hour

// isLongLived reports whether a file was written long before its content expires.
func isLongLived(path string, expires time.Time) bool {
	info, err := os.Stat(path)
	return err == nil && expires.Sub(info.ModTime()) > shortLived
}

// post requests a credential, and authenticates the request with another one.
func (o *credentialSet) post(ctx context.Context, cluster, credential, path string, body []byte) (source.Answer, error) {
	s := o.states[cluster]
	with := o.live[credential]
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
	a, err := s.request(ctx, lease, http.MethodPost, path, body)
	return source.Answer{Body: a.body, Status: a.code, Generation: s.endpoint.Generation}, err
}

// whoami returns the user that the cluster authenticates a credential as, "" if
// unknown. Only a refused credential is an error.
func (s *clusterState) whoami(ctx context.Context, lease *auth.Lease) (string, error) {
	name, err := s.poster(ctx, lease).User(nil)
	if errors.Is(err, whoami.ErrUnknown) {
		return "", nil
	}
	return name, err
}

var errAnonymous = errors.New("the API server ignores the credential, and sees the user system:anonymous")

// authenticate is whoami for a client's credential, which must not be taken for anonymous.
func (s *clusterState) authenticate(ctx context.Context, lease *auth.Lease) (string, error) {
	name, err := s.whoami(ctx, lease)
	if name == "system:anonymous" {
		return "", errAnonymous
	}
	return name, err
}

// disagreeing returns a server that refuses a credential, and one that authenticates it. Either may be nil.
func (s *clusterState) disagreeing(ctx context.Context, lease *auth.Lease) (refusing, accepting *server) {
	for _, target := range slices.Concat(s.responsive, s.further) {
		one := *s
		one.responsive = []*server{target}
		switch name, err := one.authenticate(ctx, lease); {
		case errors.Is(err, whoami.ErrRefused), errors.Is(err, errAnonymous):
			refusing = target
		case name != "" && target.url.Scheme == "https":
			accepting = target
		}
	}
	return refusing, accepting
}

// poster returns a func that sends requests with a credential, as any user.
func (s *clusterState) poster(ctx context.Context, lease *auth.Lease) whoami.Post {
	return func(as *header.As, path string, body []byte) (int, []byte, error) {
		impersonating := *s
		impersonating.as = as
		a, err := impersonating.request(ctx, lease, http.MethodPost, path, body)
		return a.code, a.body, err
	}
}
