package setup

import (
	"path/filepath"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// createDirectories creates a layout's directories.
func createDirectories(d *filechange.Change, l Layout) {
	d.Directory(l.Config, 0o755, false)
	d.Directory(l.Run, 0o755, true)
	d.Directory(l.Log, 0o750, true)
	d.Directory(l.State, 0o700, true)
}

// createCA creates a CA in a directory. Its key does not belong to the daemon's user,
// because kuberelay serve never reads it.
func createCA(d *filechange.Change, dir string) (*authority.Authority, error) {
	a, err := authority.New()
	if err != nil {
		return nil, err
	}
	d.Public(filepath.Join(dir, authority.CertFile), a.Pair().Certificate)
	d.File(filepath.Join(dir, authority.KeyFile), a.Pair().Key, 0o600, false)
	return a, d.Err()
}

// createCertificate issues a host's certificate, and writes it and its key.
func createCertificate(d *filechange.Change, c configdir.Certificate, a *authority.Authority, h *config.Host) {
	pair, err := c.Issue(a, h)
	d.Fail(err)
	d.Public(c.CertFile, pair.Certificate)
	d.Secret(c.KeyFile, pair.Key)
}

// installFile creates a bundle's file in a directory.
func installFile(d *filechange.Change, dir string, f hostbundle.File) {
	d.Create(filepath.Join(dir, f.Name), f.Secret, f.Content)
}

// putFile is like [installFile]. If the file exists, it returns its replacement instead.
func putFile(d *filechange.Change, dir string, f hostbundle.File) []filechange.Replacement {
	if path := filepath.Join(dir, f.Name); filestate.Exists(path) {
		return []filechange.Replacement{{Path: path, Content: f.Content}}
	}
	installFile(d, dir, f)
	return nil
}
