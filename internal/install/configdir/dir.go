package configdir

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// Dir is the directory of a configuration file while a command changes its files. Other commands wait until Unlock
// is called.
type Dir struct {
	// Path is the absolute path of the directory, and ConfigPath that of the configuration file.
	Path, ConfigPath string
	// OldText is the content of the configuration file when it was opened, and Old its parsed form.
	OldText []byte
	Old     *config.Configuration
	// Siblings are the other configurations that may use the same files.
	Siblings *Siblings
	// Change writes the command's files. It refuses to overwrite what was edited since the directory was opened.
	Change *filechange.Change

	unlock func()
}

// Open locks the directory of a configuration file, and reads that file.
func Open(ctx context.Context, configPath string) (*Dir, error) {
	configPath, err := filepath.Abs(configPath)
	if err != nil {
		return nil, err
	}
	d := &Dir{Path: filepath.Dir(configPath), ConfigPath: configPath}
	if d.unlock, err = Lock(ctx, configPath); err != nil {
		return nil, err
	}
	if d.OldText, d.Old, err = ReadConfig(configPath); err != nil {
		d.unlock()
		return nil, err
	}
	d.Siblings = FindSiblings(ctx, configPath, d.Old)
	d.Change = &filechange.Change{
		Owner:  SecretsOwner(configPath, d.Old),
		Before: filechange.NewSnapshot(configPath, d.OldText, ReplaceableFiles(d.Path, d.Old)...),
	}
	if !d.Siblings.MayBeCopy() { // no daemon loads a copy
		d.Change.BeforeRename = NoteAuthor(configPath, operator.Current())
	}
	return d, nil
}

// Unlock lets the next command begin.
func (d *Dir) Unlock() { d.unlock() }

// ReadConfig reads a configuration file, but not its secrets, which may belong to another user.
func ReadConfig(path string) ([]byte, *config.Configuration, error) {
	text, err := strictyaml.ReadFile(path)
	if err != nil {
		return nil, nil, fmt.Errorf("cannot read the configuration: %w", err)
	}
	cfg, err := config.Parse(text, path)
	return text, cfg, err
}

// SecretsOwner returns the user who must own the new secrets of the configuration in file: the daemon's user, or
// else the owner of the existing secrets. It returns nil if there are no such files.
func SecretsOwner(file string, cfg *config.Configuration) *filechange.Owner {
	if u := daemonuser.Of(file); u != nil { // systemd leaves the secrets of LoadCredential= to root
		return &filechange.Owner{UID: u.UID, GID: u.GID}
	}
	paths := TokenFiles(cfg)
	for _, c := range HostCertificates(cfg) {
		paths = append(paths, c.KeyFile)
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

// ReplaceableFiles returns the files that a command may replace, besides the configuration file in dir.
func ReplaceableFiles(dir string, cfg *config.Configuration) []string {
	paths := SharedFiles(cfg)
	for _, name := range []string{ClientKubeconfig, PortsFile, authority.CertFile, authority.KeyFile} {
		paths = append(paths, filepath.Join(dir, name))
	}
	for _, c := range HostCertificates(cfg) {
		paths = append(paths, c.CertFile, c.KeyFile)
	}
	return paths
}
