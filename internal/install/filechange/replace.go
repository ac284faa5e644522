package setup

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// stagedSuffix ends the name of a new file until it replaces the old one.
const stagedSuffix = ".renewed"

// replacement is the new content of an existing file.
type replacement struct {
	path    string
	content []byte
}

// put creates a file in a directory. If the file exists, put returns its replacement instead.
func (d *disk) put(dir string, f bundleFile) []replacement {
	if path := filepath.Join(dir, f.Name); fileExists(path) {
		return []replacement{{path, f.Content}}
	}
	d.install(dir, f)
	return nil
}

// installAtomically creates a file that is never seen incomplete. The presence of a configuration file means that
// the host is set up.
func (d *disk) installAtomically(path string, secret bool, content []byte) {
	_ = os.Remove(path + stagedSuffix) // left by a crash
	d.install(filepath.Dir(path), bundleFile{Name: filepath.Base(path) + stagedSuffix, Secret: secret, Content: content})
	if d.err = cmp.Or(d.err, checkAbsent(path)); d.err != nil {
		return
	}
	if d.err = fileperm.Rename(path+stagedSuffix, path); d.err == nil {
		d.created[len(d.created)-1] = path
	}
}

// saveFile creates or replaces one file atomically. owner gets a new secret file.
func saveFile(owner *Owner, path string, secret bool, content []byte) error {
	d := disk{owner: owner}
	var err error
	if fileExists(path) {
		err = d.replace([]replacement{{path, content}})
	} else {
		d.installAtomically(path, secret, content)
		err = d.failure()
	}
	if err != nil {
		return errors.Join(err, d.undo())
	}
	return nil
}

// replace replaces files atomically, and keeps their owners and modes. All new files are written
// before the first is renamed, so a full disk changes nothing. Nor does it overwrite an edit made since d.before.
//
// If this process may not give a new file the old one's owner or group, replace fails. The exception is the
// group of the process's own file, if the mode gives that group the same permissions as everyone else.
func (d *disk) replace(files []replacement) error {
	return d.replaceAfter(files, func() error { return nil })
}

// replaceAfter is like replace, but first calls a step that cannot be undone. It does so only when the new files are
// written, and replaces none if the step fails.
func (d *disk) replaceAfter(files []replacement, step func() error) error {
	var targets []string
	for _, f := range files {
		target, err := filepath.EvalSymlinks(f.path)
		if err != nil {
			return err
		}
		if err := checkSafePath(f.path, target); err != nil {
			return fmt.Errorf("cannot replace %s, because another user could redirect the write: %w", f.path, err)
		}
		if err := bounded.File.Check(f.path); err != nil { // the caller cannot have read what would be lost
			return err
		}
		info, err := os.Stat(target)
		if err != nil {
			return err
		}
		_ = os.Remove(target + stagedSuffix) // left by a crash; if it stays, creating it fails
		d.owner = ownerOf(info)
		mode := info.Mode().Perm()
		if slices.Contains(d.private, f.path) {
			mode = 0o600
		}
		d.file(target+stagedSuffix, f.content, mode, true)
		if d.err != nil {
			return fmt.Errorf("cannot replace %s: %w", f.path, d.failure())
		}
		targets = append(targets, target)
	}
	if err := step(); err != nil {
		return err
	}
	if err := d.before.check(files); err != nil {
		return err
	}
	d.noteAuthor(files)
	for i, target := range targets {
		if err := fileperm.Rename(target+stagedSuffix, target); err != nil {
			if i == 0 {
				return fmt.Errorf("%w: if the file is a mount point, mount its directory instead", err)
			}
			d.created = nil // do not undo: a renamed certificate may depend on a new CA
			return fmt.Errorf("%w: finish the change by renaming the remaining files that end in %s", err, stagedSuffix)
		}
	}
	d.created = nil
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
