package setup

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// uidTimeout bounds the UID request to a configured cluster, which may be down.
const uidTimeout = 5 * time.Second

// checkNotServed returns an error if cfg already serves the cluster c under another name.
func (c *cluster) checkNotServed(ctx context.Context, cfg *config.Configuration) error {
	uid, err := c.uid(ctx)
	if err != nil {
		return err
	}
	for i := range cfg.Clusters {
		if served := &cfg.Clusters[i]; served.Name != c.Name && c.isSameAs(ctx, uid, served) {
			return fmt.Errorf("the kubeconfig leads to %s, which is already served as the cluster %s: choose the new cluster with --kubeconfig and --context",
				c.server.Server, served.Name)
		}
	}
	return nil
}

// isSameAs reports whether served is the cluster c, whose UID is uid. That is so if they share a server
// URL, if c issued the served cluster's token, or if their UIDs are equal.
func (c *cluster) isSameAs(ctx context.Context, uid string, served *config.Cluster) bool {
	file, err := served.Kubeconfig.Read()
	if err != nil {
		return false // kuberelay check reports that
	}
	rules := kubeconfigfile.RulesForFile(served.Kubeconfig.Path)
	if current := file.Contexts[file.CurrentContext]; current != nil && kubeconfigfile.LimitUserToken(file.AuthInfos[current.AuthInfo]) != nil {
		return false // kuberelay check reports that
	}
	kubeconfig := clientcmd.NewNonInteractiveClientConfig(*file, file.CurrentContext, &clientcmd.ConfigOverrides{}, rules)
	settings, err := kubeconfig.ClientConfig()
	if err != nil {
		return false // kuberelay check reports that
	}
	// Behind different proxies or server names, one URL can stand for two clusters.
	direct := c.server.ProxyURL == "" && settings.Proxy == nil && c.server.TLSServerName == settings.ServerName
	sameURL := func(url string) bool {
		return strings.EqualFold(kubecred.BaseURL(url).String(), c.server.Server)
	}
	if direct && (sameURL(settings.Host) || slices.ContainsFunc(served.Servers, sameURL)) {
		return true
	}
	token, _ := bounded.ReadFile(settings.BearerTokenFile) // without a file, there are no claims
	issuer := c.forOtherAccount()
	if issued, _, _ := issuer.issued(ctx, claimsOf(string(token))); issued {
		return true
	}
	if uid == "" || settings.ExecProvider != nil { // do not run the daemon's exec plugin as root
		return false
	}
	other, err := connect(&Options{Admin: kubeconfig, Context: file.CurrentContext})
	if err != nil {
		return false
	}
	defer other.client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, uidTimeout)
	defer cancel()
	theirs, _ := other.uid(ctx) // c has just responded, so an unresponsive cluster is a different one
	return theirs == uid
}

// uid returns the UID of the namespace kube-system, which identifies the cluster; "" if it is not readable.
func (c *cluster) uid(ctx context.Context) (string, error) {
	_, body, err := c.call(ctx, http.MethodGet, clusteruid.Target, nil)
	uid, _ := clusteruid.Parse(body)
	return uid, err
}
