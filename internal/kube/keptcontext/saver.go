package keptcontext

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// Saver writes a daemon's kept contexts to their files. The zero value is ready for use. Calls must not overlap.
type Saver struct {
	// These describe the last call that succeeded.
	set     *Set
	records []*record
	content []byte
	seen    filestate.State
}

// File returns the main file of the kept contexts; "" if they are not saved, or if there are none.
func (s *Set) File() string {
	if s == nil || len(s.saved.files) == 0 || len(s.paths) == 0 {
		return ""
	}
	return s.saved.files[0]
}

// Save makes the files of s hold its contexts, and no others. While nothing changes, that costs one stat for each
// file. restored reports that another program had deleted or changed a file.
func (w *Saver) Save(s *Set) (restored bool, err error) {
	if s == nil {
		return false, nil
	}
	records := make([]*record, len(s.paths))
	for i, path := range s.paths {
		known := s.kubeconfig(path).known()
		records[i] = known.kept
		if known.lost != nil { // without the damaged file, the next start would take the current context
			return false, fmt.Errorf("%w, so the context of %s is not known: %s", known.lost, path, Remedy)
		}
	}
	if w.set == s && slices.Equal(w.records, records) && w.seen.Holds() {
		return false, nil
	}
	content := s.encode(records)
	unchanged := w.set == s && bytes.Equal(w.content, content)
	for _, path := range s.saved.files {
		if s.saved.cached && content != nil {
			_ = os.MkdirAll(filepath.Dir(path), 0o700) // replace reports a directory that is missing
		}
		written, err := replace(path, content)
		switch {
		case err == nil:
		case s.saved.cached && !slices.ContainsFunc(records, (*record).hasOthers):
			// A restart has no other context to take.
		case s.saved.cached:
			return restored, fmt.Errorf("%w; after a restart, the kubeconfigs' current contexts may be used: set stateFile, or %s", err, Remedy)
		default:
			return restored, fmt.Errorf("%w; after a restart, the kubeconfigs' current contexts may be used", err)
		}
		restored = restored || written && unchanged
	}
	for _, path := range s.saved.former {
		_ = os.Remove(path) // it is read only if the others are missing
	}
	*w = Saver{set: s, records: records, content: content, seen: filestate.Look(s.saved.files)}
	return restored, nil
}

// encode returns the content of the files; nil if no context is kept. kept has the order of s.paths.
func (s *Set) encode(kept []*record) []byte {
	records := make(map[string]*record)
	for i, path := range s.paths {
		if kept[i] == nil {
			for _, e := range s.entries[path] { // a doubt about an entry's new path has to outlast a restart
				if earlier, r := s.saved.recordOfEntry(e.name); r != nil && records[earlier] == nil {
					records[earlier] = r
				}
			}
			continue
		}
		r := *kept[i]
		r.Entries = slices.DeleteFunc(slices.Clone(r.Entries), func(name string) bool {
			return !slices.ContainsFunc(s.entries[path], func(e *Entry) bool { return e.name == name })
		})
		records[path] = &r
	}
	if len(records) == 0 {
		return nil
	}
	return encode(records)
}

// replace writes a file unless it has the content already. It deletes the file if content is nil.
func replace(path string, content []byte) (written bool, err error) {
	found, err := readFile(path)
	switch {
	case content == nil && errors.Is(err, fs.ErrNotExist):
		return false, nil
	case content == nil:
		return true, os.Remove(path)
	case err == nil && bytes.Equal(found, content):
		return false, nil
	}
	if err := fileperm.WriteSecret(path, content); err != nil {
		return false, cmp.Or(fileperm.Creatable(path), err) // prefer Creatable's error, which includes a remedy
	}
	return true, nil
}
