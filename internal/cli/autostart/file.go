package autostart

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// replace gives a file new content in one step, and keeps its mode and the links to it.
// undo restores what was there; it is nil if the file had that content already.
func replace(path string, content []byte) (undo func() error, err error) {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		if err := fileperm.Write(path, content, 0o600); err != nil {
			return nil, err
		}
		return func() error { return os.Remove(path) }, nil
	}
	if err != nil {
		return nil, err
	}
	before, err := os.ReadFile(path)
	if err != nil || bytes.Equal(before, content) {
		return nil, err
	}
	if info.Mode()&0o200 == 0 { // renaming would ignore it
		return nil, fmt.Errorf("%s is read-only", path)
	}
	if err := fileperm.Write(path, content, info.Mode().Perm()); err != nil {
		return nil, err
	}
	return func() error { return fileperm.Write(path, before, info.Mode().Perm()) }, nil
}
