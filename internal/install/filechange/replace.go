package filechange

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// StagedSuffix ends the name of a new file until it replaces the old one.
const StagedSuffix = ".renewed"

// Replacement is the new content of an existing file.
type Replacement struct {
	Path    string
	Content []byte
}

// CreateAtomically creates a file that is never seen incomplete. The presence of a configuration file means that
// the host is set up.
func (c *Change) CreateAtomically(path string, secret bool, content []byte) {
	_ = os.Remove(path + StagedSuffix) // left by a crash
	c.Create(path+StagedSuffix, secret, content)
	if c.err = cmp.Or(c.err, CheckAbsent(path)); c.err != nil {
		return
	}
	if c.err = fileperm.Rename(path+StagedSuffix, path); c.err == nil {
		c.created[len(c.created)-1] = path
	}
}

// Save creates or replaces one file atomically. owner gets a new secret file.
func Save(owner *Owner, path string, secret bool, content []byte) error {
	c := Change{Owner: owner}
	var err error
	if filestate.Exists(path) {
		err = c.Replace([]Replacement{{Path: path, Content: content}})
	} else {
		c.CreateAtomically(path, secret, content)
		err = c.Failure()
	}
	if err != nil {
		return errors.Join(err, c.Undo())
	}
	return nil
}

// Replace replaces files atomically, and keeps their owners and modes. All new files are written
// before the first is renamed, so a full disk changes nothing. Nor does it overwrite an edit made since c.Before.
//
// If this process may not give a new file the old one's owner or group, Replace fails. The exception is the
// group of the process's own file, if the mode gives that group the same permissions as everyone else.
func (c *Change) Replace(files []Replacement) error {
	return c.ReplaceAfter(files, func() error { return nil })
}

// ReplaceAfter is like [Change.Replace], but first calls a step that cannot be undone. It does so only when the new files are
// written, and replaces none if the step fails.
func (c *Change) ReplaceAfter(files []Replacement, step func() error) error {
	var targets []string
	for _, f := range files {
		target, err := filepath.EvalSymlinks(f.Path)
		if err != nil {
			return err
		}
		if err := checkSafePath(f.Path, target); err != nil {
			return fmt.Errorf("cannot replace %s, because another user could redirect the write: %w", f.Path, err)
		}
		if err := bounded.File.Check(f.Path); err != nil { // the caller cannot have read what would be lost
			return err
		}
		info, err := os.Stat(target)
		if err != nil {
			return err
		}
		_ = os.Remove(target + StagedSuffix) // left by a crash; if it stays, creating it fails
		c.Owner = OwnerOf(info)
		mode := info.Mode().Perm()
		if slices.Contains(c.Private, f.Path) {
			mode = 0o600
		}
		c.File(target+StagedSuffix, f.Content, mode, true)
		if c.err != nil {
			return fmt.Errorf("cannot replace %s: %w", f.Path, c.Failure())
		}
		targets = append(targets, target)
	}
	if err := step(); err != nil {
		return err
	}
	if err := c.Before.check(files); err != nil {
		return err
	}
	if c.BeforeRename != nil {
		c.BeforeRename(files)
	}
	for i, target := range targets {
		if err := fileperm.Rename(target+StagedSuffix, target); err != nil {
			if i == 0 {
				return fmt.Errorf("%w: if the file is a mount point, mount its directory instead", err)
			}
			c.created = nil // do not undo: a renamed certificate may depend on a new CA
			return fmt.Errorf("%w: finish the change by renaming the remaining files that end in %s", err, StagedSuffix)
		}
	}
	c.created = nil
	for _, target := range targets {
		_ = fileperm.SyncDirectory(filepath.Dir(target)) // an error would make callers undo what the new files need
	}
	return nil
}

// checkSafePath returns an error if another user controls a directory or symlink between a path and its
// target. The target itself may belong to another user, as the daemon's secrets do.
func checkSafePath(path, target string) error {
	if refused, ok := errors.AsType[*fileperm.Error](fileperm.Kept(path)); ok && refused.Path != target {
		return refused
	}
	return fileperm.Kept(filepath.Dir(target))
}
