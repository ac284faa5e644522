package source

import (
	"errors"
	"os/exec"
	"path/filepath"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// CheckProgram refuses a plugin that others could replace. A missing one is an error only
// when it is run: it may be installed later.
func CheckProgram(command string) error {
	if path, err := exec.LookPath(command); err == nil {
		return fileperm.Program(path)
	}
	if filepath.Base(command) != command { // others must not be able to install it
		if err := fileperm.Program(command); errors.As(err, new(*fileperm.Error)) {
			return err
		}
	}
	return nil
}
