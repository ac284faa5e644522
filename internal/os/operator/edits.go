package operator

import (
	"cmp"
	"encoding/json"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// maxEdits is how many edits of a file are kept.
const maxEdits = 50

// Edit says that a command has written a configuration file. The daemon cannot learn that from its control socket if
// it is stopped, or if it notices the file before the command asks for a reload.
type Edit struct {
	Identity
	Time time.Time `json:"time"`
	// Hash is the SHA-256 of the new content, in hex.
	Hash string `json:"hash"`
}

// editsOf returns the path of the list of a file's edits.
func editsOf(file string) string { return file + ".edits" }

// NoteEdit notes that a command changes the hash of a file from before to after. before is "" for a new file. If the
// file was changed in another way since the last command, the list restarts with an edit by nobody.
func NoteEdit(file, before, after string, who Identity) error {
	edits := readEdits(file, before)
	if edits == nil && before != "" {
		edits = []Edit{{Time: time.Now().UTC(), Hash: before}}
	}
	edits = append(edits, Edit{who, time.Now().UTC(), after})
	text, _ := json.Marshal(edits[max(0, len(edits)-maxEdits):]) // plain data always encodes
	text = append(text, '\n')
	if old, err := os.Stat(editsOf(file)); err == nil {
		return fileperm.Rewrite(editsOf(file), text, old)
	}
	return fileperm.Write(editsOf(file), text, 0o644)
}

// Edits returns the edits that have changed the hash of a file from before to after, oldest first. If none has
// written before, it returns all that are kept. It returns nil unless the last one has written after.
func Edits(file, before, after string) []Edit {
	edits := readEdits(file, after)
	info, err := os.Stat(file)
	if edits == nil || err != nil {
		return nil
	}
	// Somebody else may have restored the same content later. The margin is for file systems with coarse times.
	if info.ModTime().Sub(edits[len(edits)-1].Time) > 2*time.Second {
		return nil
	}
	for i, edit := range slices.Backward(edits) {
		if edit.Hash == before {
			return edits[i+1:]
		}
	}
	return edits
}

// Author returns who has made all of the edits, which is nobody if there are several. It returns fallback if no edit
// names anybody.
func Author(edits []Edit, fallback Identity) Identity {
	if len(edits) == 0 {
		return fallback
	}
	first := edits[0].Identity
	if slices.ContainsFunc(edits, func(e Edit) bool { return !reflect.DeepEqual(e.Identity, first) }) {
		return Identity{}
	}
	return cmp.Or(first, fallback) // a bundle's author is optional
}

func readEdits(file, hash string) (edits []Edit) {
	text, err := bounded.ReadFile(editsOf(file))
	if err != nil || json.Unmarshal(text, &edits) != nil {
		return nil
	}
	if len(edits) == 0 || edits[len(edits)-1].Hash != hash {
		return nil
	}
	return edits
}
