package setup

import (
	"maps"
	"path/filepath"
	"slices"

	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// generatedServer returns the server entry of a kubeconfig that kuberelay init or clusters add generated
// for the given token file. It returns nil for any other kubeconfig.
func generatedServer(kubeconfig, name, token string) *api.Cluster {
	k, err := kubeconfigfile.Load(kubeconfig)
	if err != nil || k.AuthInfos[name] == nil || k.AuthInfos[name].TokenFile != token {
		return nil
	}
	return k.Clusters[name]
}

// Account names a service account.
type Account struct{ Namespace, Name string }

// accountIn returns the service account of the token in a file; nil if that is not known.
func accountIn(path string) *Account {
	token, _ := bounded.ReadFile(path) // without a file, there are no claims
	if namespace, name, ok := claimsOf(string(token)).account(); ok {
		return &Account{namespace, name}
	}
	return nil
}

// deleteUnused deletes the kubeconfigs and tokens that kuberelay has written for clusters and users
// that are gone from a configuration file. It keeps the operator's own files, and warns of secrets in them.
func deleteUnused(s *configdir.Siblings, old, next *config.Configuration, mayDelete func(path string) bool) (configdir.Deletion, []string) {
	dir := filepath.Dir(s.File)
	named := configdir.SharedFiles(next)
	unused := unusedUserCredentials(dir, named)
	namedFiles := filestate.NewSet(named)
	used, _ := readUsedPorts(dir, old) // it also has the clusters that an earlier edit has removed
	for _, name := range slices.AppendSeq(ClusterNames(old), maps.Values(used)) {
		kubeconfig, token := configdir.ClusterFiles(dir, name)
		written := generatedServer(kubeconfig, name, token) != nil || kubecred.LoadForHealthChecks(kubeconfig) != nil
		if filepath.Dir(token) != dir || !written {
			continue
		}
		for _, path := range []string{token, kubeconfig} {
			if !namedFiles.Contains(path) && !slices.Contains(unused, path) {
				unused = append(unused, path)
			}
		}
	}
	deletion, warnings := s.DeleteFiles(old, unused, mayDelete)
	accountedFor := filestate.NewSet(slices.Concat(named, unused, next.SecretFiles()))
	for _, path := range old.SecretFiles() {
		if !filestate.Exists(path) || accountedFor.Contains(path) {
			continue
		}
		if s.Find(func(other configdir.Sibling) bool { return other.Uses(path) }) == nil {
			warnings = append(warnings, path+" is no longer used, and may contain a secret: delete it unless you need it")
		}
	}
	return deletion, warnings
}
