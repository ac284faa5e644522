package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/daemonuser"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// fileExists reports whether a path exists, without following a final symlink.
func fileExists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// checkAbsent returns an error if one of the files exists.
func checkAbsent(paths ...string) error {
	for _, path := range paths {
		if fileExists(path) {
			return fmt.Errorf("%s exists, and no file is replaced: move it away, or choose another directory with --dir. "+
				"If a command was killed, see docs/changes.md#recover-from-a-killed-command", path)
		}
	}
	return nil
}

// disk creates files and directories, and can remove them again. After an error it does nothing.
type disk struct {
	owner   *Owner
	before  snapshot
	private []string // existing files that only their owner may read once they are replaced
	created []string
	config  string            // the configuration file whose edits are noted, if any
	author  operator.Identity // of those edits
	err     error
}

// directory creates a directory and its parents, unless it exists. If owned is set, it belongs to d.owner.
func (d *disk) directory(path string, mode fs.FileMode, owned bool) {
	if _, err := os.Stat(path); err == nil || path == "" || d.err != nil {
		return
	}
	d.directory(filepath.Dir(path), 0o755, false)
	d.create(path, mode, owned, func() error { return os.Mkdir(path, mode) })
}

// directories creates a layout's directories.
func (d *disk) directories(l Layout) {
	d.directory(l.Config, 0o755, false)
	d.directory(l.Run, 0o755, true)
	d.directory(l.Log, 0o750, true)
	d.directory(l.State, 0o700, true)
}

// newCA creates a CA in a directory. Its key does not belong to the daemon's user,
// because kuberelay serve never reads it.
func (d *disk) newCA(dir string) (*authority.Authority, error) {
	a, err := authority.New()
	if err != nil {
		return nil, err
	}
	d.public(filepath.Join(dir, authority.CertFile), a.Pair().Certificate)
	d.file(filepath.Join(dir, authority.KeyFile), a.Pair().Key, 0o600, false)
	return a, d.err
}

// certificate issues a host's certificate, and writes it and its key.
func (d *disk) certificate(c certificate, a *authority.Authority, h *config.Host) {
	pair, err := c.issue(a, h)
	d.err = errors.Join(d.err, err)
	d.public(c.certFile, pair.Certificate)
	d.secret(c.keyFile, pair.Key)
}

func (d *disk) secret(path string, content []byte) { d.file(path, content, 0o600, true) }

func (d *disk) public(path string, content []byte) { d.file(path, content, 0o644, false) }

func (d *disk) file(path string, content []byte, mode fs.FileMode, owned bool) {
	var f *os.File
	d.create(path, mode, owned, func() (err error) {
		f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		return err
	})
	if f != nil {
		_, err := f.Write(content)
		d.err = errors.Join(d.err, err, f.Sync(), f.Close())
	}
}

// create calls do to create a path, and sets its mode regardless of the umask.
func (d *disk) create(path string, mode fs.FileMode, owned bool, do func() error) {
	if d.err != nil {
		return
	}
	if d.err = checkAbsent(path); d.err != nil {
		return
	}
	if err := do(); err != nil {
		d.err = fmt.Errorf("%w: run this as root, or choose another directory with --dir", err)
		return
	}
	d.created = append(d.created, path)
	if d.err = os.Chmod(path, mode); d.err == nil && owned && d.owner != nil {
		d.err = os.Lchown(path, d.owner.UID, d.owner.GID)
		if d.owner.UID == os.Geteuid() && mode>>3&0o7 == mode&0o7 {
			d.err = nil // the owner may not be in the file's group, which grants nothing here
		}
	}
}

// failure returns d.err with advice for a command that changes an existing installation. The advice in
// d.err itself suits only a new installation.
func (d *disk) failure() error {
	if d.err == nil {
		return nil
	}
	return fmt.Errorf("%w: run this as root, and check the directory", cmp.Or(errors.Unwrap(d.err), d.err))
}

// secretsOwner returns the user who must own the new secrets of the configuration in file: the daemon's user, or
// else the owner of the existing secrets. It returns nil if there are no such files.
func secretsOwner(file string, cfg *config.Configuration) *Owner {
	if u := daemonuser.Of(file); u != nil { // systemd leaves the secrets of LoadCredential= to root
		return &Owner{UID: u.UID, GID: u.GID}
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
			return ownerOf(info)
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

func (d *disk) undo() (err error) {
	for _, path := range slices.Backward(d.created) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}
