package setup

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"reflect"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// takeCluster installs a cluster's CAs and credential from a bundle, as renewed by renew --kubeconfig on
// the sender. It removes the entries that it has handled from bundled.
func (r *renewal) takeCluster(ctx context.Context, c *config.Cluster, bundled map[string]hostbundle.File) error {
	healthToken := configdir.HealthTokenFile(c)
	written := healthToken != "" || configdir.HealthCredential(c) != nil
	current, _ := bounded.ReadFile(c.Kubeconfig.Path) // a missing file is installed later
	name := configdir.EntryName(c)
	ours := parseKubeconfigFor(current, name)
	theirs := parseKubeconfigFor(bundled[c.Kubeconfig.Path].Content, name)
	if !written || ours == nil || theirs == nil {
		return nil
	}
	server := theirs.Clusters[name]
	_, tokenFile := configdir.ClusterFiles(r.dir, name)
	oldToken, _ := bounded.ReadFile(tokenFile) // there is none after init --own-credentials
	token := bundled[tokenFile].Content
	if isFromSystemd(healthToken) {
		r.warn("systemd provides %s, so it is not in the bundle: to renew it, run kuberelay renew --kubeconfig=FILE on this host", healthToken)
	}
	// Unless the account or a CA is the same, the cluster was replaced, which needs --with-config.
	sameAccount := claimsOf(string(oldToken)).accountUID() == claimsOf(string(token)).accountUID()
	hasNoCAs := len(trustedCAs(server))+len(trustedCAs(ours.Clusters[name])) == 0
	sameCluster := sameAccount || sharesCA(server, ours.Clusters[name])
	edited := r.hasEdit(c.Kubeconfig.Path)
	isNewer := edited && r.hasSendersVersion(c.Kubeconfig.Path)
	isOtherCluster := !sameCluster && !hasNoCAs
	keepsEdit := r.WithConfig && (edited || !r.takesConfig()) // of the kubeconfig, or of the configuration
	switch {
	case isOtherCluster && (isNewer || keepsEdit):
		// A token belongs to its kubeconfig, and another cluster does not get the grants that this host keeps.
		r.keep(c.Kubeconfig.Path)
		delete(bundled, c.Kubeconfig.Path)
		delete(bundled, tokenFile)
		return nil
	case isNewer:
		server = ours.Clusters[name]
	case edited && r.WithConfig, !r.WithConfig && sameCluster: // a kubeconfig that stays needs the CAs and the credential too
		changes := len(r.Changes)
		if err := r.mergeKubeconfig(c, ours, theirs); err != nil {
			return err
		}
		server = ours.Clusters[name]
		if reflect.DeepEqual(ours, theirs) && (!r.WithConfig || len(r.Changes) > changes) {
			delete(bundled, c.Kubeconfig.Path)
		}
	}
	if oldToken == nil || token == nil || bytes.Equal(oldToken, token) {
		return nil
	}
	delete(bundled, tokenFile)
	if r.hasWholeToken(tokenFile) {
		r.fail(cutShortFailure, tokenFile)
		return nil
	}
	sameServer := reflect.DeepEqual(server, ours.Clusters[name])
	if sameServer && errors.Is(checkToken(ctx, server, textfile.Value(token)), errTokenRefused) {
		r.fail("%s is kept, because %s refuses the bundle's token (401): run kuberelay renew --kubeconfig on the host with the CA key",
			tokenFile, server.Server)
		return nil
	}
	r.addToken(tokenFile, string(token), sameAccount && isRevoked(ctx, server, oldToken, token))
	return nil
}

// parseKubeconfigFor parses a kubeconfig. It returns nil if the text is invalid, or lacks the named cluster.
func parseKubeconfigFor(text []byte, name string) *api.Config {
	if k, err := clientcmd.Load(text); err == nil && k.Clusters[name] != nil {
		return k
	}
	return nil
}

// mergeKubeconfig copies the CAs and the credential for health checks from theirs to ours. This host keeps
// its server address and proxy.
func (r *renewal) mergeKubeconfig(c *config.Cluster, ours, theirs *api.Config) error {
	name := configdir.EntryName(c)
	server := ours.Clusters[name]
	given := theirs.Clusters[name]
	changes := len(r.Changes)
	if !sharesCA(server, given) && !hasAddress(c, kubecred.BaseURL(given.Server)) {
		return nil // the file is reported as kept
	}
	if len(server.CertificateAuthorityData) > 0 && len(given.CertificateAuthorityData) > 0 {
		server = r.trust(c, server, trustedCAs(given))
	}
	users := maps.Clone(ours.AuthInfos)
	inUse := ours.CurrentContext
	if difference, _ := r.cfg.KeptContexts.Compare(c.Kubeconfig.Path); difference != nil {
		inUse = difference.Context
	}
	if configdir.HealthCredential(c) != nil && inUse == theirs.CurrentContext {
		copyCredentials(ours, theirs)
	}
	if !reflect.DeepEqual(ours.AuthInfos, users) {
		r.Changes = append(r.Changes, c.Kubeconfig.Path+" has the bundle's credential")
	}
	if len(r.Changes) == changes {
		return nil
	}
	return r.storeServer(c, ours, server)
}
