package recording

import (
	"errors"
	"io/fs"
	"os"
)

// deletions holds the paths of the files that retention has failed to delete.
type deletions []string

// attempt deletes a file if it exists, and queues it for a retry if that fails.
func (q *deletions) attempt(path string) error {
	err := os.Remove(path)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	*q = append(*q, path)
	return err
}

// retry deletes queued files up to the first failure, so that a read-only disk costs one attempt. That file goes to
// the end of the queue, and does not hold up the others.
func (q *deletions) retry() {
	for len(*q) > 0 {
		path := (*q)[0]
		*q = (*q)[1:]
		if q.attempt(path) != nil {
			return
		}
	}
	*q = nil
}
