package fileperm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Creatable returns an error that says what to do if this process could not create a file at
// path. It creates nothing.
func Creatable(path string) error {
	dir := filepath.Dir(path)
	switch err := mayCreateIn(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("directory %s: %w: create it", dir, err)
	case err != nil:
		return fmt.Errorf("directory %s: %w: user ID %d must be able to create files there", dir, err, os.Geteuid())
	}
	return nil
}
