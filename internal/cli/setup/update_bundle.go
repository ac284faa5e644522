package setup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/config"
)

// UpdateBundle returns a new bundle for one of the peers, which are the hosts that are not removed. Unlike [Add], it
// changes no file and adds no host. It fails unless the configuration file has the SHA-256 loaded, which is that of
// the running process's. configPath must be absolute.
func UpdateBundle(ctx context.Context, configPath, loaded, name string, peers []config.HostPeer) (_ []byte, warnings []string, _ error) {
	unlock, err := lockClusters(ctx, configPath)
	if err != nil {
		return nil, nil, err
	}
	defer unlock()
	text, cfg, err := readHostConfiguration(configPath)
	if err != nil {
		return nil, nil, err
	}
	a, err := loadCA(configPath, cfg.Host, peers)
	if err != nil {
		return nil, nil, err
	}
	if loaded != fmt.Sprintf("%x", sha256.Sum256(text)) {
		return nil, nil, fmt.Errorf("%s is not the file that the running kuberelay has loaded: if it has just changed, run this command again", configPath)
	}
	isTarget := func(p config.HostPeer) bool { return p.Name == name }
	i := slices.IndexFunc(cfg.Host.Peers, isTarget)
	if i < 0 {
		return nil, nil, fmt.Errorf("%s is no longer in %s", name, cfg.Host.Path)
	}
	host := &config.Host{Name: name, Address: cfg.Host.Peers[i].Address}
	b, err := collectBundle(configPath, text, cfg, a, host, slices.DeleteFunc(slices.Clone(peers), isTarget))
	if err != nil {
		return nil, nil, err
	}
	for _, path := range b.Needs {
		if slices.Contains(sharedFiles(cfg), path) {
			warnings = append(warnings, fmt.Sprintf("%s is not sent, because it is outside %s: if it has changed, update each host's copy yourself",
				path, b.ConfigDirectory))
		}
	}
	encoded, err := b.encode()
	return encoded, append(warnings, b.contentWarnings()...), err
}

// HowToUpdate says what to do on the first host so that the given host gets a new bundle.
func HowToUpdate(h *config.Host) string {
	if len(h.Directories) > 0 { // kuberelay hosts update would not find its files
		return "run kuberelay hosts add --replace " + h.Name + " > BUNDLE; here, run kuberelay renew BUNDLE"
	}
	return "run kuberelay hosts update " + h.Name
}
