package cli

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
)

func addContextPrefixFlag(cmd *cobra.Command, prefix *string) {
	cmd.Flags().StringVar(prefix, "context-prefix", "",
		"Prefix for the context, cluster and user names. Use it to combine installations that have "+
			"the same cluster names in one KUBECONFIG.")
	complete(cmd, "context-prefix")
}

func checkContextPrefix(prefix string) error {
	if strings.ContainsFunc(prefix, func(c rune) bool { return c == ' ' || !unicode.IsPrint(c) }) {
		return fmt.Errorf("--context-prefix %q: want a text without spaces or control characters, such as lab-", prefix)
	}
	return nil
}

// start returns the cluster of a kubeconfig's current context.
func (w *kubeconfigOptions) start(k *api.Config) string {
	return strings.TrimPrefix(k.CurrentContext, w.prefix)
}

// mayStartIn reports whether the kubeconfig has a context for a cluster, and its client a grant.
func (w *kubeconfigOptions) mayStartIn(k *api.Config, cfg *config.Configuration, cluster string) bool {
	return k.Contexts[w.prefix+cluster] != nil && slices.Contains(grantedClusters(cfg, w.client), cluster)
}

func grantedClusters(cfg *config.Configuration, client string) (clusters []string) {
	i := slices.IndexFunc(cfg.Clients, func(c config.Client) bool { return c.Name == client })
	for _, g := range cfg.Clients[i].Grants {
		clusters = append(clusters, g.Cluster)
	}
	return clusters
}

// startInGrantedCluster leaves the listener's default cluster, if the client has grants only for others.
func (w *kubeconfigOptions) startInGrantedCluster(k *api.Config, cfg *config.Configuration) {
	for _, cluster := range slices.Insert(grantedClusters(cfg, w.client), 0, w.start(k)) {
		if w.mayStartIn(k, cfg, cluster) {
			k.CurrentContext = w.prefix + cluster
			return
		}
	}
}

// startAsRecorded makes a kubeconfig start where its client's last one did, so that commands without --context keep
// their cluster. It reports whether that cluster is on record, and warns if the kubeconfig cannot start there.
func (w *kubeconfigOptions) startAsRecorded(k *api.Config, cfg *config.Configuration, file string) (recorded bool) {
	last, err := setup.StartCluster(filepath.Dir(file), w.client)
	switch {
	case err != nil:
		w.warnings = append(w.warnings, err.Error())
	case last == "":
		// Each command has its own default.
	case w.mayStartIn(k, cfg, last):
		k.CurrentContext = w.prefix + last
	case len(w.clusters) == 0: // otherwise the operator has chosen
		w.warnings = append(w.warnings, fmt.Sprintf("the last kubeconfig of %s started in the cluster %q, which this one cannot use, "+
			"so commands without --context now go to %s", w.client, last, w.start(k)))
	}
	return last != ""
}

// describeStart names a kubeconfig's current context.
func describeStart(k *api.Config) string {
	return "the kubeconfig starts in the context " + k.CurrentContext
}
