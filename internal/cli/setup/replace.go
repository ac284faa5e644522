package setup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// replacement is the new content of an existing file.
type replacement struct {
	path    string
	content []byte
}

// put creates a file in a directory. If the file exists, put returns its replacement instead.
func (d *disk) put(dir string, f bundleFile) []replacement {
	if path := filepath.Join(dir, f.Name); absent(path) != nil {
		return []replacement{{path, f.Content}}
	}
	d.install(dir, f)
	return nil
}

// replace replaces files atomically, and keeps their owners and modes. All new files are written
// before the first is renamed, so a full disk changes nothing.
func (d *disk) replace(files []replacement) error {
	const suffix = ".renewed"
	var targets []string
	for _, f := range files {
		target, err := filepath.EvalSymlinks(f.path)
		if err != nil {
			return err
		}
		if err := checkWay(f.path, target); err != nil {
			return fmt.Errorf("cannot replace %s, because another user could redirect the write: %w", f.path, err)
		}
		info, err := os.Stat(target)
		if err != nil {
			return err
		}
		_ = os.Remove(target + suffix) // left by a crash; if it stays, creating it fails
		d.owner = ownerOf(info)
		if d.file(target+suffix, f.content, info.Mode().Perm(), true); d.err != nil {
			return fmt.Errorf("cannot replace %s: %w", f.path, d.failure())
		}
		targets = append(targets, target)
	}
	d.created = nil // a new authority stays once a certificate may depend on it
	for _, target := range targets {
		if err := os.Rename(target+suffix, target); err != nil {
			return fmt.Errorf("%w: finish the renewal by renaming the remaining files that end in %s", err, suffix)
		}
	}
	return nil
}

// checkWay returns an error if another user controls a directory or symlink between a path and its
// target. The target itself may belong to another user, as the service's secrets do.
func checkWay(path, target string) error {
	if refused, ok := errors.AsType[*fileperm.Error](fileperm.Kept(path)); ok && refused.Path != target {
		return refused
	}
	return fileperm.Kept(filepath.Dir(target))
}
