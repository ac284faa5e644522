package setup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// addToken replaces a token, unless the current one is of the same service account and signing key,
// was not revoked, and lasts longer. It reports whether it has replaced the token.
func (r *renewal) addToken(path, token string, revoked bool) (replaced bool) {
	current, _ := bounded.ReadFile(path) // a missing file is reported when it is replaced
	old := claimsOf(string(current))
	next := claimsOf(token)
	longer := next.Expiry != 0 && (old.Expiry == 0 || old.Expiry > next.Expiry)
	sameAccount := old.Subject != "" && old.accountUID() == next.accountUID()
	if longer && !revoked && sameAccount && old.header == next.header {
		r.warn("%s %s, and is kept: the new token would expire earlier", path, describeExpiry(old.expires()))
		return false
	}
	r.replaceToken(path, token)
	return true
}

func (r *renewal) replaceToken(path, token string) {
	r.files = append(r.files, filechange.Replacement{Path: path, Content: []byte(token)})
	r.Changes = append(r.Changes, path+" "+describeExpiry(claimsOf(token).expires()))
}

// withNewTokens renews the token of each service account of the administrator's cluster, and that cluster's
// CAs, and then calls commit. After an error, it deletes the Secrets that it has created.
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
	r.servers = map[string]*api.Cluster{}
	for _, path := range r.ownTokenFilesFirst(admin) {
		c := admin.forOtherAccount()
		c.cfg = r.cfg
		c.renewing = true
		accounts = append(accounts, c)
		ofCluster, err := r.renewTokenFile(ctx, c, path)
		if err != nil {
			return err
		}
		known = known || ofCluster
	}
	if !known {
		return errors.New("no tokenFile of the configuration is of a service account in the administrator's cluster: choose that cluster with --kubeconfig and --context. " +
			"If it was rebuilt, run kuberelay clusters add NAME --replace")
	}
	return commit()
}

// renewTokenFile renews a token, and the CAs with which it is used, if it is for the administrator's cluster. It
// reports whether it is.
func (r *renewal) renewTokenFile(ctx context.Context, c *cluster, path string) (ofCluster bool, _ error) {
	written, same := r.clusterOfToken(c, path)
	t, err := r.readTokenFile(ctx, path)
	if err != nil {
		return false, err
	}
	old := t.claims()
	issued, revoked, err := c.issued(ctx, old)
	if err != nil && !same && !isCredentialsToken(r.cfg, path) { // such as another cluster's token for health checks
		r.warn("%s is kept, because it is unknown whether it is of the administrator's cluster: %v", t.name(), err)
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if !issued && revoked && same && t.source != "" && r.cfg.Installation == c.Namespace+"."+c.ServiceAccount {
		issued = true
		c.replaces = old.accountUID()
		r.warn("the service account was missing, and is created again. If its roles are gone too, as in a rebuilt "+
			"cluster, apply those of kuberelay rbac --cluster=%s", written.Name)
	}
	_, _, hasAccount := old.account()
	switch {
	case issued:
	case !same && t.content == nil:
		r.warn("%s is missing, so its token is not renewed", t.name())
		return false, nil
	case !same:
		r.warn(notOfCluster, t.name())
		return false, nil
	case hasAccount: // another cluster may have the same address and CA
		return false, r.failIfRebuilt(ctx, t, written)
	}
	server, err := r.renewServer(ctx, c, written, path)
	switch {
	case err != nil:
		return true, err
	case !issued:
		r.failIfUnusable(ctx, t, server)
	case written == nil && old.Expiry == 0 && !revoked: // other programs may use its Secret
		r.warn("%s does not expire, and is kept: after a rotation of the signing key, replace it yourself", t.name())
	default:
		return true, r.renewToken(ctx, c, server, t, revoked)
	}
	return true, nil
}

// ownTokenFilesFirst orders the token files so that a cluster's CAs are renewed before the operator's
// other tokens are checked with them.
func (r *renewal) ownTokenFilesFirst(admin *cluster) []string {
	var own, others []string
	for _, path := range configdir.TokenFiles(r.cfg) {
		if written, _ := r.clusterOfToken(admin, path); written != nil {
			own = append(own, path)
		} else {
			others = append(others, path)
		}
	}
	return append(own, others...)
}

// issued reports whether the cluster issued a token, and sets c's service account to the token's. It
// compares the account's UID, because another cluster may have an account of the same name. revoked is
// true if the token's account or Secret no longer exists in the cluster.
func (c *cluster) issued(ctx context.Context, token claims) (ok, revoked bool, err error) {
	if c.Namespace, c.ServiceAccount, ok = token.account(); !ok {
		return false, false, nil
	}
	o, code, err := c.request(ctx, "get", http.MethodGet, c.account(), nil)
	if code == http.StatusNotFound {
		return false, true, nil
	}
	if code == http.StatusForbidden {
		return false, false, c.withPermissionAdvice(err)
	}
	c.foreign = !o.isManaged()
	if uid := o.Metadata.Annotations[replacesAnnotation]; uid != "" && uid == token.accountUID() {
		return true, true, err
	}
	ok = o.Metadata.UID != "" && o.Metadata.UID == token.accountUID()
	if ok && token.Secret != "" {
		code, _, err = c.call(ctx, http.MethodGet, c.secrets()+"/"+url.PathEscape(token.Secret), nil)
	}
	return ok, code == http.StatusNotFound, err
}

// clusterOfToken returns the configured cluster for which kuberelay generated the token file at path, or
// nil. same reports whether that cluster's kubeconfig has the same server and CA as c.
func (r *renewal) clusterOfToken(c *cluster, path string) (_ *config.Cluster, same bool) {
	for i := range r.cfg.Clusters {
		name := configdir.EntryName(&r.cfg.Clusters[i])
		if server := generatedServer(r.cfg.Clusters[i].Kubeconfig.Path, name, path); server != nil {
			sameCA := sharesCA(server, c.server) || len(trustedCAs(server))+len(trustedCAs(c.server)) == 0
			return &r.cfg.Clusters[i], sameCA && kubecred.BaseURL(server.Server).String() == c.server.Server
		}
	}
	return nil, false
}

func trustedCAs(server *api.Cluster) caBundle {
	inFile, _ := bounded.ReadFile(server.CertificateAuthority) // most kubeconfigs name no file
	return pemcert.Parse(slices.Concat(server.CertificateAuthorityData, inFile))
}

// renewServer returns the server at which the daemon will use a token file. If kuberelay has written that
// cluster's kubeconfig, it renews the CAs there. The stored address, egress proxy and tls-server-name stay, even
// if the administrator's kubeconfig has others.
func (r *renewal) renewServer(
	ctx context.Context, c *cluster, written *config.Cluster, path string,
) (*api.Cluster, error) {
	served := written
	for i := 0; served == nil && i < len(r.cfg.Clusters); i++ {
		if anyGrant(r.cfg, func(g config.Grant) bool {
			credential := credentialOf(r.cfg, g.Credential)
			return g.Cluster == r.cfg.Clusters[i].Name && credential != nil && credential.TokenFile == path
		}) {
			served = &r.cfg.Clusters[i]
		}
	}
	if served == nil || served.Kubeconfig.Path == "" {
		return c.server, nil
	}
	if renewed := r.servers[served.Name]; renewed != nil {
		return renewed, nil
	}
	stored, err := serverOf(served)
	if err != nil {
		return nil, err
	}
	r.warnOfOtherCredentials(served.Name)
	if written == nil {
		r.servers[served.Name] = stored
		r.reportMissingCAs(served, stored, c.server, c.publishedCAs(ctx))
		return stored, nil
	}
	if !hasAddress(served, kubecred.BaseURL(c.server.Server)) {
		r.warn("the cluster %s keeps its address, although the administrator's kubeconfig has another: "+
			"to take that, run kuberelay clusters add %[1]s --replace", served.Name)
	}
	next := r.withCurrentCAs(ctx, served, stored, c.server, c.publishedCAs(ctx))
	r.servers[served.Name] = next
	if next == stored {
		return stored, nil
	}
	k, err := kubeconfigfile.Load(served.Kubeconfig.Path)
	if err != nil {
		return nil, err
	}
	return next, r.storeServer(served, k, next)
}

// renewToken requests a token, and checks it at the server that the daemon will use. It does so even if
// the old token works and never expires, because only a new token shows whether the signing key has
// changed. It only warns if the service account is not kuberelay's.
func (r *renewal) renewToken(ctx context.Context, c *cluster, server *api.Cluster, t tokenFile, revoked bool) error {
	path := t.name()
	old := t.claims()
	refusal := refusalOf(ctx, server, t.content)
	revoked = revoked || errors.Is(refusal, errTokenRefused)
	if c.foreign || t.source == "" {
		r.keepToken(c, t, revoked || refusal != nil)
		return nil
	}
	var issued Result
	token, err := issued.requestToken(ctx, c)
	if err != nil {
		return err
	}
	switch err := checkToken(ctx, server, token); {
	case err == nil:
		revoked = revoked || refusal != nil
	case errors.Is(err, errGatewayRefusal) && refusal != nil: // the gateway may forbid that path for all tokens
		if warning := gatewayWarning(server); !slices.Contains(issued.Warnings, warning) {
			issued.Warnings = append(issued.Warnings, warning)
		}
	default:
		return fmt.Errorf("nothing was renewed, because the result does not work at the stored address %s: %w. "+
			"If the cluster has moved, run kuberelay clusters add NAME --replace",
			kubecred.BaseURL(server.Server), withUntried(err, server, r.cfg))
	}
	next := claimsOf(token)
	if next.header.KeyID != c.signingKey {
		r.warn("kube-controller-manager and the API server sign tokens with different keys: " +
			"if the key is being rotated, run this again when both use the new one")
	}
	switch lasting := old.Expiry == 0 && !revoked; {
	case lasting && old.header == next.header:
		r.warn("%s does not expire, and is kept: the cluster accepts it, and still signs with the same key", path)
		return c.deleteSecret(ctx)
	case lasting && next.Expiry != 0 && time.Until(next.expires()) < Lifetime-24*time.Hour:
		return fmt.Errorf("nothing was renewed: %s has an earlier signing key, but the cluster issues no lasting token. "+
			"Check that kube-controller-manager runs, and that you may create Secrets in %s", path, c.Namespace)
	}
	if replaced := r.addToken(path, token, revoked); replaced && t.restartCommand() != "" {
		r.warn("systemd passes the new token to kuberelay only when it starts: run %s", t.restartCommand())
	}
	r.Warnings = append(r.Warnings, issued.Warnings...)
	if issued.Secret != "" {
		r.warn("the cluster shortens tokens, so the new one comes from a Secret, which everyone who may read that namespace's Secrets can read. "+
			"To revoke it: kubectl delete secret %s --namespace=%s", issued.Secret, c.Namespace)
	}
	if old.Secret != "" {
		r.warn("when all hosts have the new token, delete the old one: "+
			"kubectl delete secret %s --namespace=%s --ignore-not-found",
			message.ShellWord(old.Secret), c.Namespace)
	}
	return nil
}
