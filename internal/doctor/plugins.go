package doctor

import (
	"cmp"
	"fmt"
	"os"
	"slices"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// checkMayRunPlugins returns an error if a configuration names a credential plugin, and another user can change
// its file or its host file. [config.Load] refuses such files, but [config.Parse] does not.
func checkMayRunPlugins(file string, cfg *config.Configuration) error {
	if file == "" || !hasPlugin(cfg) {
		return nil
	}
	paths := []string{file}
	if cfg.Host != nil {
		paths = append(paths, cfg.Host.Path)
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil {
			err = cmp.Or(fileperm.Opened(path, info), fileperm.Kept(path)) // the file may be a pipe
		}
		if err != nil {
			return fmt.Errorf("the configuration's credential plugins are not run: %w", err)
		}
	}
	return nil
}

func hasPlugin(cfg *config.Configuration) bool {
	inCluster := func(c config.Cluster) bool { return usesPlugin(c.Connection.Load) }
	inCredential := func(c auth.CredentialConfig) bool {
		if c.Kubeconfig != nil {
			return usesPlugin(c.Kubeconfig.Load)
		}
		return c.Exec != nil
	}
	return slices.ContainsFunc(cfg.Clusters, inCluster) || slices.ContainsFunc(cfg.Credentials, inCredential)
}

// usesPlugin reports whether a kubeconfig's user has an exec plugin.
func usesPlugin(load func() (*rest.Config, error)) bool {
	if load == nil {
		return false
	}
	c, err := load()
	return err == nil && c.ExecProvider != nil
}
