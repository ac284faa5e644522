package setup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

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

// replace replaces files atomically, and keeps their owners and modes. All new files are written
// before the first is renamed, so a full disk changes nothing.
func (d *disk) replace(files []replacement) error {
	var targets []string
	for _, f := range files {
		target, err := filepath.EvalSymlinks(f.path)
		if err != nil {
			return err
		}
		if err := checkSafePath(f.path, target); err != nil {
			return fmt.Errorf("cannot replace %s, because another user could redirect the write: %w", f.path, err)
		}
		info, err := os.Stat(target)
		if err != nil {
			return err
		}
		_ = os.Remove(target + stagedSuffix) // left by a crash; if it stays, creating it fails
		d.owner = ownerOf(info)
		if d.file(target+stagedSuffix, f.content, info.Mode().Perm(), true); d.err != nil {
			return fmt.Errorf("cannot replace %s: %w", f.path, d.failure())
		}
		targets = append(targets, target)
	}
	d.created = nil // do not undo from here on: a renamed certificate may depend on a new CA
	for _, target := range targets {
		if err := os.Rename(target+stagedSuffix, target); err != nil {
			return fmt.Errorf("%w: finish the renewal by renaming the remaining files that end in %s", err, stagedSuffix)
		}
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
