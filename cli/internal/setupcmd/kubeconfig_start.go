package setupcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/issued"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func addContextPrefixFlag(cmd *cobra.Command, prefix *string) {
	cmd.Flags().StringVar(prefix, "context-prefix", "",
		"Prefix for the context, cluster and user names. Use it to combine installations that have "+
			"the same cluster names in one KUBECONFIG.")
	command.Complete(cmd, "context-prefix")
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

// chooseStart sets where the kubeconfig of kubeconfig --client starts. listener is the value of --listener.
func (w *kubeconfigOptions) chooseStart(ctx context.Context, k *api.Config, cfg *config.Configuration, file, listener string) error {
	const chooseOnce = "To choose for this kubeconfig only, pass --cluster or --listener"
	if l, err := listenerOf(cfg, listener); err == nil && l.Cluster == w.start(k) {
		last, _ := setup.StartCluster(filepath.Dir(file), w.client) // it is only for the warning
		if last != "" && last != l.Cluster && len(w.clusters) == 0 {
			w.warn("the kubeconfig starts in %s, the default cluster of --listener, although the last one of %s started in %q",
				l.Cluster, w.client, last)
		}
		return nil
	}
	recorded, err := w.startAsRecorded(k, cfg, file)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, chooseOnce)
	}
	other := w.otherLikelyStart(k, cfg)
	switch {
	case recorded || other == "":
	case len(w.clusters) == 0 && hasCertificate(file, w.client):
		return fmt.Errorf("%w\n%s", w.doubtError(k, cfg, file, other), chooseOnce)
	case len(w.clusters) > 0, hasToken(cfg, w.client): // a record would also decide where the token's next kubeconfig starts
		w.warn("%s, and this one starts in %s", w.describeDoubt(k, other), w.start(k))
	default:
		w.warn("no earlier kubeconfig of %s is on record, so this one and later ones start in %s. To start in %s, set that in "+
			"start-clusters.json beside the configuration, and run this command again", w.client, w.start(k), other)
		w.warnings = append(w.warnings, setup.RecordStart(ctx, file, w.client, w.start(k))...) // or the next one would be in doubt
	}
	return nil
}

// hasCertificate reports whether a certificate of the client is on record.
func hasCertificate(file, client string) bool {
	all, _ := issued.Read(filepath.Dir(file)) // kuberelay doctor reports a record that cannot be read
	return slices.ContainsFunc(all, func(c issued.Certificate) bool { return c.Client == client })
}

func hasToken(cfg *config.Configuration, client string) bool {
	return slices.ContainsFunc(cfg.Clients, func(c config.Client) bool {
		return c.Name == client && slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.TokenSHA256 != "" })
	})
}

// describeDoubt says that the last kubeconfig may have started in another cluster than k does.
func (w *kubeconfigOptions) describeDoubt(k *api.Config, other string) string {
	return fmt.Sprintf("it is not on record whether the last kubeconfig of %s started in %s or in %s", w.client, other, w.start(k))
}

func (w *kubeconfigOptions) doubtError(k *api.Config, cfg *config.Configuration, file, other string) error {
	return fmt.Errorf("nothing was changed, because %s. See its current-context. Then %s",
		w.describeDoubt(k, other), w.howToRecord(file, grantedClusters(cfg, w.client)...))
}

// startAsRecorded makes a kubeconfig start where its client's last one did, so that commands without --context keep
// their cluster, even if they now fail there. It reports whether that cluster is on record. It returns an error if
// the kubeconfig may start in another cluster that the operator has not chosen.
func (w *kubeconfigOptions) startAsRecorded(k *api.Config, cfg *config.Configuration, file string) (recorded bool, _ error) {
	last, err := setup.StartCluster(filepath.Dir(file), w.client)
	switch {
	case err != nil && len(k.Contexts) > 1:
		return false, fmt.Errorf("nothing was changed: %w", err)
	case err != nil:
		w.warn("%v", err)
	case last == "":
		// Each command has its own default.
	case k.Contexts[w.prefix+last] != nil:
		k.CurrentContext = w.prefix + last
		if !w.mayStartIn(k, cfg, last) {
			w.warn("the kubeconfig starts in %s, like the last one, although %s has no grant for that cluster, so commands without --context fail. "+
				"To start in another, %s", last, w.client, w.howToRecord(file, grantedClusters(cfg, w.client)...))
		}
	case len(w.clusters) == 0: // otherwise the operator has chosen
		return true, fmt.Errorf("nothing was changed, because the last kubeconfig of %s started in the cluster %q, which is no longer served. "+
			"To choose another, %s", w.client, last, w.howToRecord(file, grantedClusters(cfg, w.client)...))
	}
	return last != "", nil
}

// otherLikelyStart returns the cluster of the client's first grant, where kuberelay users add makes a kubeconfig
// start; "" if k starts there, or cannot.
func (w *kubeconfigOptions) otherLikelyStart(k *api.Config, cfg *config.Configuration) string {
	granted := grantedClusters(cfg, w.client)
	if len(granted) == 0 || granted[0] == w.start(k) || !w.mayStartIn(k, cfg, granted[0]) {
		return ""
	}
	return granted[0]
}

// howToRecord says how to make the client's kubeconfigs start in one of the clusters.
func (w *kubeconfigOptions) howToRecord(file string, clusters ...string) string {
	const again = ", and run this command again"
	dir := filepath.Dir(file)
	if len(clusters) == 1 {
		return setup.DescribeStartEdit(dir, w.client, clusters[0]) + again
	}
	edit := setup.DescribeStartEdit(dir, w.client, "CLUSTER")
	if len(clusters) > 1 {
		edit += ", where CLUSTER is one of " + message.List(clusters)
	}
	return edit + again
}

func (w *kubeconfigOptions) warn(format string, args ...any) {
	w.warnings = append(w.warnings, fmt.Sprintf(format, args...))
}

// describeStart names a kubeconfig's current context.
func describeStart(k *api.Config) string {
	return "the kubeconfig starts in the context " + k.CurrentContext
}
