package configdir

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/kubecred"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
)

// ClusterFiles returns the paths that kuberelay init and clusters add choose for a cluster's files.
func ClusterFiles(dir, name string) (kubeconfig, token string) {
	return filepath.Join(dir, name+".kubeconfig"), filepath.Join(dir, name+".token")
}

// EntryName returns the name of a cluster's entries in a generated kubeconfig. That is still the file's name after the
// cluster was renamed in the configuration.
func EntryName(c *config.Cluster) string {
	original := strings.TrimSuffix(filepath.Base(c.Kubeconfig.Path), ".kubeconfig")
	k, err := kubeconfigfile.Load(c.Kubeconfig.Path)
	if err == nil && len(k.Clusters) == 1 && k.Clusters[original] != nil {
		return original
	}
	return c.Name
}

// HealthTokenFile returns the token file in a cluster's kubeconfig; "" unless kuberelay has generated that.
func HealthTokenFile(c *config.Cluster) string {
	name := EntryName(c)
	k, err := kubeconfigfile.Load(c.Kubeconfig.Path)
	if err != nil || k.Clusters[name] == nil || k.AuthInfos[name] == nil {
		return ""
	}
	if path := k.AuthInfos[name].TokenFile; filepath.IsAbs(path) {
		return path
	}
	return ""
}

// HealthCredential returns a cluster's copied credential; nil unless it was set up with --own-credentials.
func HealthCredential(c *config.Cluster) *kubecred.Credential {
	return kubecred.LoadForHealthChecks(c.Kubeconfig.Path)
}

// TokenFiles returns the token files of the credentials and of the clusters' health checks, each once.
func TokenFiles(cfg *config.Configuration) (paths []string) {
	add := func(path string) {
		if path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	for i := range cfg.Credentials {
		add(cfg.Credentials[i].TokenFile)
	}
	for i := range cfg.Clusters {
		add(HealthTokenFile(&cfg.Clusters[i]))
	}
	return paths
}
