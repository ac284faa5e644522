package configdir

import (
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/install/history"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

// This file tells the daemon who has written a configuration file. It ignores errors: at worst, the audit log names
// whoever reloads.

// NoteAuthor returns a [filechange.Change.BeforeRename] that notes an edit of the configuration file at path. After the
// rename would be too late for a daemon that notices the new file at once.
func NoteAuthor(path string, who operator.Identity) func([]filechange.Replacement) {
	return func(files []filechange.Replacement) {
		for _, f := range files {
			if f.Path != path {
				continue
			}
			if before, after := history.HashOfFile(f.Path), history.Hash(f.Content); before != after {
				_ = operator.NoteEdit(f.Path, before, after, who)
			}
		}
	}
}

// NoteCreator notes who has created the configuration file.
func NoteCreator(path string, who operator.Identity) {
	_ = operator.NoteEdit(path, history.Absent, history.HashOfFile(path), who)
}
