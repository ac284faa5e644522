package setup

import (
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// This file tells the daemon who has written a configuration file. It ignores errors: at worst, the audit log names
// whoever reloads.

// noteAuthor notes an edit if the files are about to replace the configuration. Afterwards would be too late for a
// daemon that notices the new file at once.
func (d *disk) noteAuthor(files []replacement) {
	for _, f := range files {
		if f.path != d.config {
			continue
		}
		if before, after := hashOfFile(f.path), checksum(f.content); before != after {
			_ = operator.NoteEdit(f.path, before, after, d.author)
		}
	}
}

// noteCreator notes who has created the file.
func noteCreator(path string, who operator.Identity) {
	_ = operator.NoteEdit(path, history.Absent, hashOfFile(path), who)
}
