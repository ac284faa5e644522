package setup

import (
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
)

// localContexts updates the local users' kubeconfig after a configuration change: it adds contexts for new
// clusters, and deletes those of removed clusters. It returns no file if nothing changes, or if that
// kubeconfig does not exist, as in an installation set up without kuberelay init. current-context is kept
// even if its context is deleted, so that the user's next command cannot go to the wrong cluster.
func localContexts(s *configdir.Siblings,
	old, next *config.Configuration, forClients func(*config.Configuration) ([]byte, error),
) (files []filechange.Replacement, warnings []string) {
	path := filepath.Join(filepath.Dir(s.File), configdir.ClientKubeconfig)
	k, err := kubeconfigfile.Load(path)
	if err != nil {
		return nil, nil
	}
	before := maps.Clone(k.Contexts)
	oldNames := ClusterNames(old)
	newNames := ClusterNames(next)
	for _, name := range slices.Concat(oldNames, newNames) {
		// A new cluster may have the name of one that was removed by hand, whose context has another port.
		addedOrRemoved := slices.Contains(oldNames, name) != slices.Contains(newNames, name)
		if addedOrRemoved && !needEntry(s, k, name, old) {
			delete(k.Clusters, name)
			maps.DeleteFunc(k.Contexts, func(_ string, c *api.Context) bool { return c.Cluster == name })
		}
	}
	if text, err := forClients(next); err == nil {
		addContexts(k, text)
	} else if slices.ContainsFunc(newNames, func(name string) bool { return !slices.Contains(oldNames, name) }) {
		warnings = []string{fmt.Sprintf("%s lacks the new cluster's context, so write it again with kuberelay kubeconfig: %v",
			path, err)}
	}
	text, err := clientcmd.Write(*k)
	if err != nil || maps.Equal(k.Contexts, before) {
		return nil, warnings
	}
	return []filechange.Replacement{{Path: path, Content: text}}, warnings
}

// needEntry reports whether a cluster entry of k leads to a cluster of that name in another instance, or in
// the original of own.
func needEntry(s *configdir.Siblings, k *api.Config, name string, own *config.Configuration) bool {
	if k.Clusters[name] == nil {
		return false
	}
	port := 0
	if server, err := url.Parse(k.Clusters[name].Server); err == nil {
		port, _ = portOf(server.Host)
	}
	isOwnPort := ports(own)[port] != ""
	needs := func(other configdir.Sibling) bool {
		if other.Config == nil { // it may be the original, in the middle of an edit
			return other.SameInstance
		}
		if isOwnPort && ports(other.Config)[port] == "" {
			return false
		}
		return slices.Contains(ClusterNames(other.Config), name)
	}
	return s.Find(needs) != nil
}

// addContexts copies into k the contexts of another kubeconfig that k lacks.
func addContexts(k *api.Config, other []byte) {
	fresh, err := clientcmd.Load(other)
	if err != nil {
		return
	}
	for name, c := range fresh.Contexts {
		if k.Contexts[name] == nil && k.Clusters[c.Cluster] == nil {
			addContext(k, fresh, name)
		}
	}
}

// addContext copies a context into k, with its cluster entry and its user unless k has those.
func addContext(k, from *api.Config, name string) {
	c := from.Contexts[name]
	k.Contexts[name] = c
	if k.Clusters[c.Cluster] == nil {
		k.Clusters[c.Cluster] = from.Clusters[c.Cluster]
	}
	if user := from.AuthInfos[c.AuthInfo]; user != nil && k.AuthInfos[c.AuthInfo] == nil {
		k.AuthInfos[c.AuthInfo] = user
	}
}
