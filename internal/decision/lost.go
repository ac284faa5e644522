package decision

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// EmptyState is the content of a state file without decisions.
const EmptyState = `{"version": 1}` + "\n"

// lostSuffix makes the name of the note that a state file was lost. The note outlasts restarts, and an
// operator who has seen it deletes it.
const lostSuffix = ".lost"

// Missing reports whether a state file is configured and does not exist.
func Missing(path string) bool {
	_, err := os.Stat(path)
	return path != "" && errors.Is(err, fs.ErrNotExist)
}

// Create creates a state file that is missing. lost says that it should exist, which [Loss] then reports.
func Create(path string, lost bool) error {
	if lost {
		if err := fileperm.WriteSecret(path+lostSuffix, []byte(describeLoss(path).Error()+"\n")); err != nil {
			return err
		}
	}
	return fileperm.WriteSecret(path, []byte(EmptyState))
}

// Loss returns an error from the time that a state file was found missing until an operator has seen that.
func Loss(path string) error {
	if _, err := os.Lstat(path + lostSuffix); err == nil {
		return describeLoss(path)
	}
	return nil
}

func describeLoss(path string) error {
	return fmt.Errorf("this host has issued certificates, but started without its state file, so it has only the revocations that other hosts remember. "+
		"Stop kuberelay and restore %s, or revoke again what is missing. Then delete %[1]s%s", path, lostSuffix)
}
