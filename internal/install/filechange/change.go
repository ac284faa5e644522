package filechange

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// CheckAbsent returns an error if one of the files exists.
func CheckAbsent(paths ...string) error {
	for _, path := range paths {
		if filestate.Exists(path) {
			return fmt.Errorf("%s exists, and no file is replaced: move it away, or choose another directory with --dir. "+
				"If a command was killed, see docs/recovery.md#recover-from-a-killed-command", path)
		}
	}
	return nil
}

// Owner is the user that kuberelay will run as.
type Owner struct{ UID, GID int }

// Change creates and replaces files, and can remove those that it has created. After an error it creates nothing.
// The zero value is ready for use.
type Change struct {
	// Owner gets the new secrets, and all else that is created as owned. If it is nil, they stay with this user.
	// [Change.Replace] sets it to the owner of each file that it replaces.
	Owner *Owner
	// Before has the content of the files when the command began.
	Before Snapshot
	// Private lists existing files that only their owner may read once they are replaced.
	Private []string
	// BeforeRename, unless nil, is called when only the renaming of the replacements is left.
	BeforeRename func([]Replacement)

	created []string
	err     error
}

// Err returns the error of the calls that create files and directories, or nil.
func (c *Change) Err() error { return c.err }

// Fail adds an error of the caller to [Change.Err]. It ignores nil.
func (c *Change) Fail(err error) { c.err = errors.Join(c.err, err) }

// Directory creates a directory and its parents, unless it exists. If owned is set, it belongs to c.Owner.
func (c *Change) Directory(path string, mode fs.FileMode, owned bool) {
	if _, err := os.Stat(path); err == nil || path == "" || c.err != nil {
		return
	}
	c.Directory(filepath.Dir(path), 0o755, false)
	c.create(path, mode, owned, func() error { return os.Mkdir(path, mode) })
}

// Create creates a secret or a public file, and its directory.
func (c *Change) Create(path string, secret bool, content []byte) {
	c.Directory(filepath.Dir(path), 0o755, false)
	if secret {
		c.Secret(path, content)
	} else {
		c.Public(path, content)
	}
}

// Secret creates a file that only c.Owner can read.
func (c *Change) Secret(path string, content []byte) { c.File(path, content, 0o600, true) }

// Public creates a file that everyone can read.
func (c *Change) Public(path string, content []byte) { c.File(path, content, 0o644, false) }

// File creates a file, which must not exist. If owned is set, it belongs to c.Owner.
func (c *Change) File(path string, content []byte, mode fs.FileMode, owned bool) {
	var f *os.File
	c.create(path, mode, owned, func() (err error) {
		f, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
		return err
	})
	if f != nil {
		_, err := f.Write(content)
		c.err = errors.Join(c.err, err, f.Sync(), f.Close())
	}
}

// create calls do to create a path, and sets its mode regardless of the umask.
func (c *Change) create(path string, mode fs.FileMode, owned bool, do func() error) {
	if c.err != nil {
		return
	}
	if c.err = CheckAbsent(path); c.err != nil {
		return
	}
	if err := do(); err != nil {
		c.err = fmt.Errorf("%w: run this as root, or choose another directory with --dir", err)
		return
	}
	c.created = append(c.created, path)
	if c.err = os.Chmod(path, mode); c.err == nil && owned && c.Owner != nil {
		c.err = os.Lchown(path, c.Owner.UID, c.Owner.GID)
		if c.Owner.UID == os.Geteuid() && mode>>3&0o7 == mode&0o7 {
			c.err = nil // the owner may not be in the file's group, which grants nothing here
		}
	}
}

// Failure returns [Change.Err] with advice for a command that changes an existing installation. The advice in
// that error itself suits only a new installation.
func (c *Change) Failure() error {
	if c.err == nil {
		return nil
	}
	return fmt.Errorf("%w: run this as root, and check the directory", cmp.Or(errors.Unwrap(c.err), c.err))
}

// Undo removes what was created, unless [Change.Replace] has completed the change since.
func (c *Change) Undo() (err error) {
	for _, path := range slices.Backward(c.created) {
		err = errors.Join(err, os.Remove(path))
	}
	return err
}
