package setup

import (
	"path/filepath"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
)

// newContexts returns the kubeconfig for a machine's own users with a context for each cluster that
// it lacks. It returns nothing if none is lacking, or if there is no such kubeconfig, as in an
// installation that kuberelay init has not written. Existing entries stay as they are.
func newContexts(dir string, cfg *config.Configuration, forClients func(*config.Configuration) ([]byte, error)) []replacement {
	path := filepath.Join(dir, clientKubeconfig)
	k, err := clientcmd.LoadFromFile(path)
	if err != nil {
		return nil
	}
	text, err := forClients(cfg)
	if err != nil {
		return nil
	}
	fresh, err := clientcmd.Load(text)
	if err != nil {
		return nil
	}
	before := len(k.Contexts)
	for name, c := range fresh.Contexts {
		if k.Contexts[name] == nil && k.Clusters[c.Cluster] == nil {
			k.Contexts[name], k.Clusters[c.Cluster] = c, fresh.Clusters[c.Cluster]
			if user := fresh.AuthInfos[c.AuthInfo]; user != nil && k.AuthInfos[c.AuthInfo] == nil {
				k.AuthInfos[c.AuthInfo] = user
			}
		}
	}
	if text, err = clientcmd.Write(*k); err != nil || len(k.Contexts) == before {
		return nil
	}
	return []replacement{{path, text}}
}
