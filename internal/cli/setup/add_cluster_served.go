package setup

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
)

// compareTime bounds the question to a served cluster, which may be switched off.
const compareTime = 5 * time.Second

// notServed returns an error if a configuration has the administrator's cluster under another name.
func (c *cluster) notServed(ctx context.Context, cfg *config.Configuration) error {
	uid, err := c.uid(ctx)
	if err != nil {
		return err
	}
	for i := range cfg.Clusters {
		if served := &cfg.Clusters[i]; served.Name != c.Name && c.is(ctx, uid, served) {
			return fmt.Errorf("the kubeconfig leads to %s, which is already served as the cluster %s: choose the new cluster with --kubeconfig and --context", c.server.Server, served.Name)
		}
	}
	return nil
}

// is reports whether a served cluster is the administrator's, whose UID is given. It is if it has
// the same server, has issued the served cluster's token, or has the same UID.
func (c *cluster) is(ctx context.Context, uid string, served *config.Cluster) bool {
	rules := &clientcmd.ClientConfigLoadingRules{ExplicitPath: served.Kubeconfig.Path}
	kubeconfig := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: served.Kubeconfig.Context})
	settings, err := kubeconfig.ClientConfig()
	if err != nil {
		return false // kuberelay check reports that
	}
	// Behind different proxies or server names, one URL can stand for two clusters.
	direct := c.server.ProxyURL == "" && settings.Proxy == nil && c.server.TLSServerName == settings.ServerName
	sameURL := func(url string) bool {
		return strings.EqualFold(strings.TrimSuffix(url, "/"), strings.TrimSuffix(c.server.Server, "/"))
	}
	if direct && (sameURL(settings.Host) || slices.ContainsFunc(served.Servers, sameURL)) {
		return true
	}
	token, _ := os.ReadFile(settings.BearerTokenFile) // without a file, there are no claims
	if issued, _, _ := (&cluster{Options: new(Options), client: c.client, server: c.server}).issued(ctx, claimsOf(string(token))); issued {
		return true
	}
	if uid == "" || settings.ExecProvider != nil { // the service's plugin is not run as root
		return false
	}
	other, err := connect(&Options{Admin: kubeconfig, Context: served.Kubeconfig.Context})
	if err != nil {
		return false
	}
	defer other.client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	theirs, _ := other.uid(ctx) // a cluster that does not answer is not the one that just did
	return theirs == uid
}

// uid returns what identifies a cluster, the UID of its namespace kube-system; "" if the cluster
// does not tell it.
func (c *cluster) uid(ctx context.Context) (string, error) {
	_, answer, err := c.call(ctx, http.MethodGet, "/api/v1/namespaces/kube-system", nil)
	var o object
	_ = json.Unmarshal(answer, &o) // a refusal has no UID
	return o.Metadata.UID, err
}
