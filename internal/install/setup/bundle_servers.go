package setup

import (
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// addServers adds the API servers that this host has discovered, so that a new host serves while the kubeconfig's
// server is gone.
func addServers(b *hostbundle.Bundle, configPath string, cfg *config.Configuration) {
	if b.StateDirectory == "" {
		return
	}
	// The daemon's user controls that directory, and could make root read another file. Without the cache, the new host
	// discovers the servers itself.
	_ = daemonuser.Of(configPath).Do(func() error {
		for i := range cfg.Clusters {
			if e := endpointOf(cfg.Clusters[i].Connection.Load); e != nil {
				b.Servers = append(b.Servers, discovery.ExportCache(b.StateDirectory, e))
			}
		}
		return nil
	})
}

// installState creates the files of a new host's state directory. It keeps those of an earlier installation,
// except for its kept contexts.
func installState(d *filechange.Change, b *hostbundle.Bundle, cfg *config.Configuration) {
	dir := directoryOf(cfg.StateFile)
	if dir == "" || !filestate.Exists(dir) {
		return
	}
	if !filestate.Exists(cfg.StateFile) { // once the host has the CA key, a missing state file means that state was lost
		d.File(cfg.StateFile, []byte(decision.EmptyState), 0o644, true)
	}
	if earlier := cfg.KeptContexts.File(); earlier != "" {
		_ = os.Remove(earlier) // an earlier installation's contexts would take precedence over the bundle's
	}
	for _, files := range b.Servers {
		names := slices.Sorted(maps.Keys(files))
		if slices.ContainsFunc(names, func(name string) bool { return filestate.Exists(filepath.Join(dir, name)) }) {
			continue // one cluster's servers must not meet another's UID
		}
		for _, name := range names {
			d.Secret(filepath.Join(dir, name), files[name])
		}
	}
}
