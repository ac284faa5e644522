package fileperm

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Creatable returns an error that says what to do if this process could not create a file at
// path. It creates nothing.
func Creatable(path string) error {
	dir := filepath.Dir(path)
	switch err := mayCreateIn(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("directory %s: %w: create it", dir, err)
	case errors.Is(err, fs.ErrPermission):
		if info, statErr := os.Stat(dir); statErr != nil || checkOwner(dir, info) != nil {
			return fmt.Errorf("directory %s: %w", dir, Denied(dir, err))
		}
		return fmt.Errorf("directory %s: %w: the user %s must be able to create files there: if kuberelay runs as that user and has the directory to itself, run chown %[3]s %s",
			dir, err, Self(), message.ShellWord(dir))
	case err != nil:
		return fmt.Errorf("directory %s: %w: the user %s must be able to create files there", dir, err, Self())
	}
	return nil
}
