package setup

import (
	"bytes"

	"github.com/kuberelay/kuberelay/internal/cli/history"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// This file tells the daemon who has written a configuration file. It ignores errors: at worst, the audit log names
// whoever reloads.

// noteAuthor notes an edit if d has replaced the file's old text. Somebody else's edit in the meantime does not count.
func (d *disk) noteAuthor(path string, old []byte, who operator.Identity) {
	for _, f := range d.replaced {
		if f.path == path && !bytes.Equal(f.content, old) {
			_ = operator.NoteEdit(path, checksum(old), checksum(f.content), who)
		}
	}
}

// noteCreator notes who has created the file.
func noteCreator(path string, who operator.Identity) {
	_ = operator.NoteEdit(path, history.Absent, hashOfFile(path), who)
}
