package keptcontext

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/os/fileperm"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// The file is stored data: every later release must open each version.
const (
	suffix  = ".contexts"
	version = 1
)

// document is the file's content, in JSON.
type document struct {
	Version     int                `json:"version"`
	Kubeconfigs map[string]*record `json:"kubeconfigs"` // by path
}

// savedContexts is the content of the files when it could first be read.
type savedContexts struct {
	files  []string
	former []string // see [Set.MovedFrom]
	cached bool     // see [NewCachedSet]

	mu      sync.Mutex
	done    bool               // guarded by mu
	records map[string]*record // guarded by mu
}

func (s *savedContexts) read() (_ map[string]*record, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.done {
		files := slices.Concat(s.files, s.former)
		if s.cached {
			files = slices.DeleteFunc(files, isAbsent)
		}
		s.records, err = readFirst(files)
		s.done = err == nil
	}
	return s.records, err
}

// isAbsent is for the places that the configuration does not name. There, a directory that this user may not enter is
// no doubt.
func isAbsent(path string) bool {
	_, err := os.Lstat(path)
	return err != nil
}

// recordOfEntry returns the record that lists an entry, and its kubeconfig's path; nil if there is none.
func (s *savedContexts) recordOfEntry(name string) (string, *record) {
	records, _ := s.read() // the caller has met the same error
	for _, path := range slices.Sorted(maps.Keys(records)) {
		if slices.Contains(records[path].Entries, name) {
			return path, records[path]
		}
	}
	return "", nil
}

// readFirst returns the records in the first of the files that exists.
func readFirst(files []string) (map[string]*record, error) {
	for _, path := range files {
		content, err := readFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if errors.Is(err, fs.ErrPermission) {
			err = fmt.Errorf("%w (only root and the daemon's user can)", err)
		}
		if err != nil {
			return nil, fmt.Errorf("the file of kept contexts cannot be read: %w", err)
		}
		records, err := decode(content)
		if err != nil {
			return nil, fmt.Errorf("the file of kept contexts %s %w", path, err)
		}
		return records, nil
	}
	return nil, nil
}

func readFile(path string) ([]byte, error) {
	if err := checkWriters(path); err != nil {
		return nil, err
	}
	return bounded.ReadFile(path)
}

// checkWriters refuses a pipe, and a file in which another user could have chosen a cluster. A command that runs as
// root also accepts a file of the daemon's user, who owns the directory.
func checkWriters(path string) error {
	refusal := fileperm.Public(path)
	if refusal == nil || os.Geteuid() != 0 {
		return refusal
	}
	info, err := os.Stat(path)
	owner, _, known := fileperm.Owner(filepath.Dir(path))
	if err == nil && known && info.Mode().IsRegular() && fileperm.ControlledBy(path, owner) == nil {
		return nil
	}
	return refusal
}

var errDamaged = errors.New("is damaged")

// decode returns errors that continue a sentence about the file, and quote nothing of it.
func decode(content []byte) (map[string]*record, error) {
	var d document
	err := json.Unmarshal(textfile.Clean(content), &d)
	if d.Version > version {
		return nil, fmt.Errorf("has format version %d, and this kuberelay reads up to version %d", d.Version, version)
	}
	if err != nil || d.Version < 1 || len(d.Kubeconfigs) == 0 {
		return nil, errDamaged
	}
	for path, r := range d.Kubeconfigs {
		if !filepath.IsAbs(path) || r == nil || r.Context == "" {
			return nil, errDamaged
		}
	}
	return d.Kubeconfigs, nil
}

func encode(records map[string]*record) []byte {
	content, _ := json.MarshalIndent(document{version, records}, "", "  ") // strings always encode
	return append(content, '\n')
}
