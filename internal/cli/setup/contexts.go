package setup

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
)

// localContexts returns the kubeconfig for a machine's own users after a change of the configuration:
// with a context for each cluster, and none for those that were removed. It returns nothing if that is
// no change, or if there is no such kubeconfig, as in an installation that kuberelay init has not
// written. The current context stays even if it is removed: the next command is meant for no other.
func localContexts(dir string, old, next *config.Configuration, forClients func(*config.Configuration) ([]byte, error)) (files []replacement, warnings []string) {
	path := filepath.Join(dir, clientKubeconfig)
	k, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil, nil
	}
	before, were, are := maps.Clone(k.Contexts), clusterNames(old), clusterNames(next)
	for _, name := range slices.Concat(were, are) {
		// A new cluster may have the name of one that was removed by hand, whose context has another port.
		if slices.Contains(were, name) != slices.Contains(are, name) {
			delete(k.Clusters, name)
			maps.DeleteFunc(k.Contexts, func(_ string, c *api.Context) bool { return c.Cluster == name })
		}
	}
	if text, err := forClients(next); err == nil {
		addContexts(k, text)
	} else if slices.ContainsFunc(are, func(name string) bool { return !slices.Contains(were, name) }) {
		warnings = []string{fmt.Sprintf("%s lacks the new cluster's context, so write it again with kuberelay kubeconfig: %v", path, err)}
	}
	text, err := clientcmd.Write(*k)
	if err != nil || maps.Equal(k.Contexts, before) {
		return nil, warnings
	}
	return []replacement{{path, text}}, warnings
}

// addContexts adds those contexts of another kubeconfig that k lacks.
func addContexts(k *api.Config, other []byte) {
	fresh, err := clientcmd.Load(other)
	if err != nil {
		return
	}
	for name, c := range fresh.Contexts {
		if k.Contexts[name] == nil && k.Clusters[c.Cluster] == nil {
			k.Contexts[name], k.Clusters[c.Cluster] = c, fresh.Clusters[c.Cluster]
			if user := fresh.AuthInfos[c.AuthInfo]; user != nil && k.AuthInfos[c.AuthInfo] == nil {
				k.AuthInfos[c.AuthInfo] = user
			}
		}
	}
}
