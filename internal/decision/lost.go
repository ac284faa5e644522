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

// lostSuffix is appended to the state file's path to name a marker file, which records that the state was
// lost. The marker survives restarts, until an operator deletes it.
const lostSuffix = ".lost"

// Missing reports whether a state file is configured and does not exist.
func Missing(path string) bool {
	_, err := os.Stat(path)
	return path != "" && errors.Is(err, fs.ErrNotExist)
}

// Create creates an empty state file. If lost is true, the file should have existed, and [Loss] reports
// that from now on.
func Create(path string, lost bool) error {
	if lost {
		if err := fileperm.WriteSecret(path+lostSuffix, []byte(describeLoss(path).Error()+"\n")); err != nil {
			return err
		}
	}
	return fileperm.WriteSecret(path, []byte(EmptyState))
}

// Loss returns an error if the state file was lost, until an operator deletes the marker file.
func Loss(path string) error {
	if _, err := os.Lstat(path + lostSuffix); err == nil {
		return describeLoss(path)
	}
	return nil
}

// MarkRecovered sets [State.Recovered], which is saved soon.
func (s *Store) MarkRecovered() { s.changeSoon(func(next *State) { next.Recovered = true }) }

// ForgetLoss deletes the marker file.
func ForgetLoss(path string) error { return os.Remove(path + lostSuffix) }

func describeLoss(path string) error {
	return fmt.Errorf("this host started without its state file, so it has only the revocations that other hosts remember. "+
		"Until it reaches one that has its state, it refuses each certificate that has a later one on record. "+
		"Stop kuberelay and any socket units, and restore %s, or revoke again what is missing. Then delete %[1]s%s", path, lostSuffix)
}
