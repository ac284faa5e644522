package setup

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

// loadCA loads the CA from the directory of a configuration file. It fails if this host cannot write bundles. peers
// are those of own that are not known to be removed.
func loadCA(configPath string, own *config.Host, peers []config.HostPeer) (*authority.Authority, error) {
	a, err := authority.Load(filepath.Dir(configPath))
	switch {
	case errors.Is(err, authority.ErrNoKey):
		err = ExplainMissingKey(err, own, peers)
	case err == nil && len(own.Directories) > 0:
		err = fmt.Errorf("this host joined with another directory than %s, which the configuration names: run this command on one that has its files there",
			own.Directories[0].From)
	}
	return a, err
}

// ExplainMissingKey adds the remedy to an [authority.ErrNoKey]. peers are as for [ProbableKeyHolder].
func ExplainMissingKey(err error, own *config.Host, peers []config.HostPeer) error {
	return fmt.Errorf("%w: run this command on %s; if that host is lost, copy the key to this one from your backup (docs/recovery.md#take-over)",
		err, ProbableKeyHolder(own, peers))
}

// ProbableKeyHolder says where the CA key is, on a host that lacks it. The sender of a host's last bundle is its first
// peer, unless that was removed since. peers are those of own that are not known to be removed; nil if that is unknown.
func ProbableKeyHolder(own *config.Host, peers []config.HostPeer) string {
	if len(peers) == 0 || peers[0] != own.Peers[0] {
		return "the host with the CA key"
	}
	return "the host with the CA key, probably " + peers[0].Name
}

// CheckCAKey returns an error on a host whose changes cannot reach the other hosts, and would be overwritten by
// their next update. A single machine passes.
func CheckCAKey(configPath string, cfg *config.Configuration) error {
	if cfg.Host == nil {
		return nil
	}
	_, err := loadCA(configPath, cfg.Host, nil)
	return err
}
