package setup

import (
	"os"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
)

// secretsOwner returns the user who must own the new secrets of the configuration in file: the daemon's user, or
// else the owner of the existing secrets. It returns nil if there are no such files.
func secretsOwner(file string, cfg *config.Configuration) *filechange.Owner {
	if u := daemonuser.Of(file); u != nil { // systemd leaves the secrets of LoadCredential= to root
		return &filechange.Owner{UID: u.UID, GID: u.GID}
	}
	paths := tokenFiles(cfg)
	for _, c := range hostCertificates(cfg) {
		paths = append(paths, c.keyFile)
	}
	for i := range cfg.Clusters {
		paths = append(paths, cfg.Clusters[i].Kubeconfig.Path)
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			return filechange.OwnerOf(info)
		}
	}
	return nil
}

// CanCheckStart reports whether a command can load a configuration's files as its daemon would. It cannot if a file
// exists only while the service runs, or if the secrets belong to another user, who is not known to run the daemon.
func CanCheckStart(file string, cfg *config.Configuration) bool {
	paths := sharedFiles(cfg)
	for _, c := range hostCertificates(cfg) {
		paths = append(paths, c.certFile, c.keyFile)
	}
	if slices.ContainsFunc(paths, isFromSystemd) {
		return false
	}
	owner := secretsOwner(file, cfg)
	return owner == nil || owner.UID == os.Geteuid() || daemonuser.Of(file) != nil
}
