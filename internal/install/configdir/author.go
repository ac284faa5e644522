package setup

import (
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// This file tells the daemon who has written a configuration file. It ignores errors: at worst, the audit log names
// whoever reloads.

// noteAuthor returns a [filechange.Change.BeforeRename] that notes an edit of the configuration file at path. After the
// rename would be too late for a daemon that notices the new file at once.
func noteAuthor(path string, who operator.Identity) func([]filechange.Replacement) {
	return func(files []filechange.Replacement) {
		for _, f := range files {
			if f.Path != path {
				continue
			}
			if before, after := hashOfFile(f.Path), checksum(f.Content); before != after {
				_ = operator.NoteEdit(f.Path, before, after, who)
			}
		}
	}
}

// noteCreator notes who has created the file.
func noteCreator(path string, who operator.Identity) {
	_ = operator.NoteEdit(path, history.Absent, hashOfFile(path), who)
}
