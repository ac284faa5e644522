package setup

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
)

// claims are what a service account's token says of itself. They are not verified.
type claims struct {
	Subject    string `json:"sub"`
	Expiry     int64  `json:"exp"`
	Kubernetes struct {
		ServiceAccount struct{ UID string }
	} `json:"kubernetes.io"`
	SecretsAccountUID string `json:"kubernetes.io/serviceaccount/service-account.uid"` // in a Secret's token
	Secret            string `json:"kubernetes.io/serviceaccount/secret.name"`
}

// claimsOf returns the claims of a JWT, and empty claims for any other token.
func claimsOf(token string) (c claims) {
	if parts := strings.Split(token, "."); len(parts) == 3 {
		raw, _ := base64.RawURLEncoding.DecodeString(parts[1])
		_ = json.Unmarshal(raw, &c)
	}
	return c
}

func (c claims) expires() time.Time {
	if c.Expiry == 0 {
		return time.Time{}
	}
	return time.Unix(c.Expiry, 0)
}

// accountUID returns the UID of the token's service account.
func (c claims) accountUID() string {
	return cmp.Or(c.Kubernetes.ServiceAccount.UID, c.SecretsAccountUID)
}

// account returns the token's service account; ok is false if it has none.
func (c claims) account() (namespace, name string, ok bool) {
	rest, ok := strings.CutPrefix(c.Subject, "system:serviceaccount:")
	namespace, name, _ = strings.Cut(rest, ":")
	return namespace, name, ok && len(content.IsDNS1123Label(namespace))+len(content.IsDNS1123Subdomain(name)) == 0
}

// tokenFiles returns the token files of the credentials, each once.
func tokenFiles(cfg *config.Configuration) (paths []string) {
	for i := range cfg.Credentials {
		if path := cfg.Credentials[i].TokenFile; path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}

// warnOfTokens says which tokens expire, when there is no kubeconfig to renew them with.
func (r *renewal) warnOfTokens() {
	for _, path := range tokenFiles(r.cfg) {
		current, _ := os.ReadFile(path) // kuberelay check reports a file that cannot be read
		if c := claimsOf(string(current)); c.Expiry != 0 {
			r.warn("%s %s: to renew it too, add --kubeconfig with an administrator's kubeconfig", path, until(c.expires()))
		}
	}
}

// addToken replaces a token, unless the current one is of the same service account, was not revoked,
// and lasts longer.
func (r *renewal) addToken(path, token string, revoked bool) {
	current, _ := os.ReadFile(path) // a missing file is reported when it is replaced
	old, next := claimsOf(string(current)), claimsOf(token)
	longer := next.Expiry != 0 && (old.Expiry == 0 || old.Expiry > next.Expiry)
	if longer && !revoked && old.Subject != "" && old.accountUID() == next.accountUID() {
		r.warn("%s %s, and is kept: the new token would expire earlier", path, until(old.expires()))
		return
	}
	r.files = append(r.files, replacement{path, []byte(token)})
	r.Changes = append(r.Changes, path+" "+until(next.expires()))
}

// withNewTokens requests a token for each service account of the administrator's cluster whose
// token expires or was revoked, and then calls commit. After an error, it deletes the Secrets that it has created.
func (r *renewal) withNewTokens(ctx context.Context, commit func() error) (err error) {
	admin, err := connect(&Options{Admin: r.Admin, Context: r.Context})
	if err != nil {
		return err
	}
	defer admin.client.CloseIdleConnections()
	var accounts []*cluster
	defer func() {
		for _, c := range accounts {
			if err != nil {
				err = errors.Join(err, c.undo(context.WithoutCancel(ctx)))
			}
		}
	}()
	known := false
	for _, path := range tokenFiles(r.cfg) {
		current, err := os.ReadFile(path)
		if err != nil {
			return fmt.Errorf("%w: run this as root", err)
		}
		old := claimsOf(string(current))
		c := &cluster{Options: new(Options), client: admin.client, server: admin.server}
		accounts = append(accounts, c)
		issued, revoked, err := c.issued(ctx, old)
		if err != nil {
			return err
		}
		switch name, same := r.writtenFor(c, path); {
		case issued && name != "" && !same:
			r.warn("the cluster %s keeps its address and CA, although the administrator's kubeconfig has others: to take them, run kuberelay clusters add %[1]s --replace", name)
		case !issued && revoked && same && r.cfg.Installation == c.Namespace+"."+c.ServiceAccount: // only such an account is created again
			issued = true
			r.warn("the service account was missing, and is created again. If its roles are gone too, as in a rebuilt cluster, apply those of kuberelay rbac --cluster=%s", name)
		}
		known = known || issued
		switch {
		case !issued:
			r.warn("%s is not the token of a service account in the administrator's cluster, and is kept", path)
		case old.Expiry == 0 && !revoked:
			r.warn("%s does not expire, and is kept", path)
		default:
			if err := r.requestToken(ctx, c, path, revoked); err != nil {
				return err
			}
		}
	}
	if !known {
		return errors.New("no tokenFile of the configuration is of a service account in the administrator's cluster: choose that cluster with --kubeconfig and --context. " +
			"If it was rebuilt, run kuberelay clusters add NAME --replace")
	}
	return commit()
}

// issued makes a token's service account that of c, and reports whether the cluster has this very
// account. Another cluster may have one of the same name, but not of the same UID. revoked says that
// the cluster does not have the account, or the Secret that the token came from.
func (c *cluster) issued(ctx context.Context, token claims) (ok, revoked bool, err error) {
	if c.Namespace, c.ServiceAccount, ok = token.account(); !ok {
		return false, false, nil
	}
	o, code, err := c.request(ctx, "get", http.MethodGet, c.account(), nil)
	if code == http.StatusNotFound {
		return false, true, nil
	}
	ok = o.Metadata.UID != "" && o.Metadata.UID == token.accountUID()
	if ok && token.Secret != "" {
		code, _, err = c.call(ctx, http.MethodGet, c.secrets()+"/"+url.PathEscape(token.Secret), nil)
	}
	return ok, code == http.StatusNotFound, err
}

// writtenFor returns the cluster for which kuberelay has written a token file; "" if there is none.
// same says that this cluster's kubeconfig has the server and the authority of c.
func (r *renewal) writtenFor(c *cluster, path string) (name string, same bool) {
	for i := range r.cfg.Clusters {
		name := r.cfg.Clusters[i].Name
		if server := writtenServer(r.cfg.Clusters[i].Kubeconfig.Path, name, path); server != nil {
			ours, theirs := authoritiesOf(server), authoritiesOf(c.server)
			shared := slices.ContainsFunc(ours, func(a *x509.Certificate) bool { return slices.ContainsFunc(theirs, a.Equal) })
			return name, server.Server == c.server.Server && (shared || len(ours)+len(theirs) == 0)
		}
	}
	return "", false
}

func authoritiesOf(server *api.Cluster) []*x509.Certificate {
	inFile, _ := os.ReadFile(server.CertificateAuthority) // most kubeconfigs name no file
	return crl.Authorities(slices.Concat(server.CertificateAuthorityData, inFile))
}

func (r *renewal) requestToken(ctx context.Context, c *cluster, path string, revoked bool) error {
	var issued Result
	token, err := issued.requestToken(ctx, c)
	if err != nil {
		return err
	}
	r.addToken(path, token, revoked)
	r.Warnings = append(r.Warnings, issued.Warnings...)
	if issued.Secret != "" {
		r.warn("the cluster shortens tokens, so the new one comes from a Secret, which everyone who may read that namespace's Secrets can read. "+
			"To revoke it: kubectl delete secret %s --namespace=%s", issued.Secret, c.Namespace)
	}
	return nil
}
