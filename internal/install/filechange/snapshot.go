package filechange

import (
	"bytes"
	"fmt"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// Snapshot has the content of files when a command began. The lock excludes only other commands, and not
// an editor or a configuration management tool. The zero value has no files.
type Snapshot struct {
	source  string // the file that the command's decisions rest on, even if it is not replaced
	content map[string][]byte
}

// NewSnapshot takes the text that was read from source, and reads the other files.
func NewSnapshot(source string, text []byte, others ...string) Snapshot {
	s := Snapshot{source: source, content: map[string][]byte{}}
	for _, path := range others {
		s.content[path] = filestate.Content(path)
	}
	s.content[source] = text
	return s
}

// check returns an error if the source has changed, or one of the files that are about to be replaced.
func (s Snapshot) check(files []Replacement) error {
	for _, f := range append([]Replacement{{Path: s.source}}, files...) {
		if before, known := s.content[f.Path]; known && !bytes.Equal(before, filestate.Content(f.Path)) {
			return fmt.Errorf("%s was changed while this command ran, so the command's own edits are rolled back: run it again", f.Path)
		}
	}
	return nil
}
