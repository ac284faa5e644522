package setup

import (
	"fmt"
	"maps"
	"net/url"
	"slices"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// missingClusters returns the clusters that are granted to a Unix user, and for which the kubeconfig has no context.
func (k *localKubeconfig) missingClusters() []string {
	if !k.isForThisInstance() {
		return nil
	}
	return slices.DeleteFunc(ClusterNames(k.cfg), func(cluster string) bool {
		return !isGrantedToUnixUser(k.cfg, cluster) || k.mayHaveContextFor(cluster)
	})
}

func (k *localKubeconfig) describeMissing(cluster string) string {
	return fmt.Sprintf("%s has no context for the cluster %s, which is granted to Unix users", k.path, cluster)
}

// isForThisInstance reports whether any user of the kubeconfig gets tokens from this instance. Otherwise the file
// is another instance's, or only happens to have that name.
func (k *localKubeconfig) isForThisInstance() bool {
	for _, user := range k.AuthInfos {
		if socket := tokenSocket(user); socket != nil && (issuesTokensAt(k.cfg, *socket) || issuesTokensAt(k.former, *socket)) {
			return true
		}
	}
	return false
}

func isGrantedToUnixUser(cfg *config.Configuration, cluster string) bool {
	isUnix := func(m identify.Match) bool { return m.UID != nil || m.UnixUser != "" || m.UnixGroup != "" }
	isForCluster := func(g config.Grant) bool { return g.Cluster == cluster }
	return slices.ContainsFunc(cfg.Clients, func(c config.Client) bool {
		return slices.ContainsFunc(c.Match, isUnix) && slices.ContainsFunc(c.Grants, isForCluster)
	})
}

// mayHaveContextFor reports whether a context has a cluster's name, or leads to it under any name.
func (k *localKubeconfig) mayHaveContextFor(cluster string) bool {
	for name, c := range k.Contexts {
		if name == cluster || c.Cluster == cluster || k.clusterAt(k.Clusters[c.Cluster]) == cluster {
			return true
		}
	}
	return false
}

// clusterAt returns the cluster that an entry's URL selects; "" if that is not known.
func (k *localKubeconfig) clusterAt(entry *api.Cluster) string {
	if entry == nil {
		return ""
	}
	if server, err := url.Parse(entry.Server); err == nil && clusterInPath(server) != "" {
		return clusterInPath(server)
	}
	return k.defaultClusterAt(entry)
}

// defaultClusterAt returns the cluster that an entry's URL reaches without its path; "" if that is not known.
func (k *localKubeconfig) defaultClusterAt(entry *api.Cluster) string {
	server, err := url.Parse(entry.Server)
	if err != nil || !isThisMachine(k.cfg, server.Hostname()) {
		return ""
	}
	if l := listenerAt(k.cfg, server); l != nil {
		return l.Cluster
	}
	return ""
}

// addMissingContexts adds the generated context of each missing cluster, and returns a line for each. If a
// context would have the port of a listener whose default is another cluster, it adds a warning instead: kubectl
// proxy drops the path of a server's URL, and would act on that other cluster.
func (r *renewal) addMissingContexts(k *localKubeconfig) (changes []string) {
	missing := k.missingClusters()
	if len(missing) == 0 {
		return nil
	}
	fresh := r.generated(k)
	for _, cluster := range missing {
		entry := fresh.Clusters[cluster]
		// An entry without a context is the operator's, and may lead elsewhere.
		isTaken := k.Clusters[cluster] != nil && k.clusterAt(k.Clusters[cluster]) != cluster
		if entry == nil || isTaken {
			r.warn("%s: %s", k.describeMissing(cluster), printAgain)
			continue
		}
		if other := k.defaultClusterAt(entry); other != "" && other != cluster {
			r.warn("%s: add a listener with cluster: %s, and run kuberelay renew again. At the port of %s, kubectl proxy would act on that cluster",
				k.describeMissing(cluster), cluster, other)
			continue
		}
		addContext(k.Config, fresh.Config, cluster)
		changes = append(changes, fmt.Sprintf("%s has the new context %s", k.path, cluster))
	}
	if p := k.checkCurrentContext(); p != nil && len(changes) > 0 {
		r.warn("%s: %s", p.Text, p.Remedy)
	}
	return changes
}

// checkCurrentContext reports a current context that was deleted. Only the operator may choose another, because the
// users' next commands go there.
func (k *localKubeconfig) checkCurrentContext() *LocalProblem {
	names := slices.Sorted(maps.Keys(k.Contexts))
	if k.CurrentContext == "" || k.Contexts[k.CurrentContext] != nil || len(names) == 0 || !k.isForThisInstance() {
		return nil
	}
	name := "NAME"
	if len(names) == 1 {
		name = message.ShellWord(message.OneLine(names[0]))
	}
	return &LocalProblem{
		Text:   fmt.Sprintf("the current context %.100q of %s does not exist, so kubectl fails without --context", k.CurrentContext, k.path),
		Remedy: fmt.Sprintf("to choose another, run kubectl --kubeconfig=%s config use-context %s", message.ShellWord(k.path), name),
	}
}
