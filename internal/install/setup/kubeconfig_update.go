package setup

import (
	"cmp"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
)

// updatedKubeconfig returns the kubeconfig at path with the server and the credential of a generated one.
// What an operator has added stays. If the file is missing or damaged, it returns generated.
func updatedKubeconfig(path string, generated []byte) []byte {
	k, err := kubeconfigfile.Load(path)
	if err != nil {
		return generated
	}
	fresh, err := clientcmd.Load(generated)
	if err != nil {
		return generated
	}
	for name, server := range fresh.Clusters {
		if old := k.Clusters[name]; old != nil {
			server.DisableCompression = old.DisableCompression
			server.MinConnectionPoolSize = old.MinConnectionPoolSize
			server.Extensions = old.Extensions
			if server.Server != old.Server {
				delete(server.Extensions, hosts.Extension) // further addresses of the earlier server
			}
		}
		k.Clusters[name] = server
	}
	copyCredentials(k, fresh)
	k.CurrentContext = fresh.CurrentContext
	text, err := clientcmd.Write(*k)
	if err != nil {
		return generated
	}
	return text
}

// copyCredentials gives the contexts of k the users that they have in from. It deletes each replaced user
// that no other context needs.
func copyCredentials(k, from *api.Config) {
	replaced := map[string]bool{}
	for name, given := range from.Contexts {
		user := from.AuthInfos[given.AuthInfo].DeepCopy()
		if user == nil {
			continue
		}
		c := cmp.Or(k.Contexts[name], given)
		if old := k.AuthInfos[c.AuthInfo]; old != nil {
			user.Extensions = old.Extensions
		}
		replaced[c.AuthInfo] = true
		c.Cluster = given.Cluster
		c.AuthInfo = given.AuthInfo
		k.Contexts[name] = c
		k.AuthInfos[c.AuthInfo] = user
	}
	for _, c := range k.Contexts {
		delete(replaced, c.AuthInfo)
	}
	for name := range replaced {
		delete(k.AuthInfos, name)
	}
}
