package setup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/kube/kubeconfigfile"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// usedPorts maps each port at which a cluster is or was served to that cluster's name. Users' kubeconfigs
// may still point at such a port, so it must not be reused for another cluster.
type usedPorts map[int]string

// readUsedPorts returns the ports recorded in dir, and the ports that cfg uses.
func readUsedPorts(dir string, cfg *config.Configuration) (usedPorts, error) {
	used := usedPorts{}
	// The record may be missing or incomplete, but the kubeconfig of the machine's users has each cluster.
	if k, err := kubeconfigfile.Load(filepath.Join(dir, configdir.ClientKubeconfig)); err == nil {
		for name, c := range k.Clusters {
			if server, err := url.Parse(c.Server); err == nil {
				used.add(server.Host, name)
			}
		}
	}
	path := filepath.Join(dir, configdir.PortsFile)
	var recorded usedPorts
	text, err := textfile.Read(path)
	if err == nil {
		err = json.Unmarshal(text, &recorded)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cannot read from %s which ports clusters have had: %w: restore the file from your backup or from another host",
			path, err)
	}
	maps.Copy(used, recorded)
	used.addListeners(cfg)
	return used, nil
}

func (u usedPorts) add(address, cluster string) {
	if port, isTCP := portOf(address); isTCP && cluster != "" {
		u[port] = cluster
	}
}

func (u usedPorts) addListeners(cfg *config.Configuration) {
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if advertised, err := url.Parse(l.AdvertiseURL); err == nil {
			u.add(advertised.Host, l.Cluster)
		}
		u.add(l.Address, l.Cluster)
	}
}

// file encodes u as [configdir.PortsFile].
func (u usedPorts) file() hostbundle.File {
	text, _ := json.MarshalIndent(u, "", "  ") // numbers and strings always marshal
	return hostbundle.File{Name: configdir.PortsFile, Content: append(text, '\n')}
}
