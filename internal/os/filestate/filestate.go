package filestate

import (
	"context"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

const (
	// quietTime is how long a file must not have been written before it is
	// read.
	quietTime = 100 * time.Millisecond
	// maxQuietWait bounds the wait for quietTime.
	maxQuietWait = time.Second
	// coarseTime exceeds the timestamp granularity of any file system. Within that time after a write,
	// another write may leave the modification time unchanged.
	coarseTime = 2 * time.Second
)

// State is the state of files at one time. The zero value is for no files.
type State struct {
	at    time.Time
	files map[string]os.FileInfo // nil: it did not exist or was not accessible
}

// Look stats paths, following symlinks. That a file does not exist, or is not
// accessible, is part of the state.
func Look(paths []string) State {
	s := State{at: time.Now(), files: make(map[string]os.FileInfo, len(paths))}
	for _, p := range paths {
		info, err := os.Stat(p)
		if err != nil {
			info = nil
		}
		s.files[p] = info
	}
	return s
}

// LookQuietly repeats Look until no file was written in the last tenth of a
// second, for at most a second or until ctx ends: most tools truncate a file
// and then write it.
func LookQuietly(ctx context.Context, paths []string) State {
	deadline := time.Now().Add(maxQuietWait)
	for {
		s := Look(paths)
		age := s.sinceLastWrite()
		if age >= quietTime || s.at.After(deadline) {
			return s
		}
		timer := time.NewTimer(quietTime - age)
		select {
		case <-timer.C:
		case <-ctx.Done():
			timer.Stop()
			return s
		}
	}
}

// sinceLastWrite is the time since the last write of any file, at most coarseTime. A
// time well in the future, from a clock that disagrees, is ignored.
func (s *State) sinceLastWrite() time.Duration {
	age := coarseTime
	for _, info := range s.files {
		if info == nil {
			continue
		}
		if a := s.at.Sub(info.ModTime()); a > -coarseTime && a < age {
			age = max(a, 0)
		}
	}
	return age
}

// Unchanged is Same, but also requires that s was taken at least two seconds
// after the files' last write: before that, a file may be written again without
// looking different.
func (s *State) Unchanged(next *State) bool {
	return s.sinceLastWrite() >= coarseTime && s.Same(next)
}

// Holds stats the files again, and reports whether they are [State.Unchanged].
func (s *State) Holds() bool {
	current := Look(slices.Collect(maps.Keys(s.files)))
	return s.Unchanged(&current)
}

// Same reports whether next has the same files with apparently the same
// content: the same file, size and time, and the same mode, owner and group, which
// decide whether it can be read.
func (s *State) Same(next *State) bool {
	if len(s.files) != len(next.files) {
		return false
	}
	for path, before := range s.files {
		after, ok := next.files[path]
		switch {
		case !ok || (before == nil) != (after == nil):
			return false
		case before == nil:
			continue
		case !os.SameFile(before, after) || before.Size() != after.Size() || !before.ModTime().Equal(after.ModTime()),
			before.Mode() != after.Mode() || !fileperm.SameOwner(before, after):
			return false
		}
	}
	return true
}

// Exists reports whether a file was there.
func (s *State) Exists(path string) bool { return s.files[path] != nil }

// Of returns the part of s that is about paths.
func (s *State) Of(paths []string) State {
	part := State{at: s.at, files: make(map[string]os.FileInfo, len(paths))}
	for _, p := range paths {
		if info, known := s.files[p]; known {
			part.files[p] = info
		}
	}
	return part
}

// Add adds the state of files that are in other but not in s.
func (s *State) Add(other State) {
	if s.files == nil {
		s.files = make(map[string]os.FileInfo, len(other.files))
	}
	for path, info := range other.files {
		if _, known := s.files[path]; !known {
			s.files[path] = info
		}
	}
}

// Emptied returns the path of a file that has content in s and none in next.
func (s *State) Emptied(next *State) (path string, found bool) {
	for path, before := range s.files {
		if before == nil || before.Size() == 0 {
			continue
		}
		if after, ok := next.files[path]; ok && (after == nil || after.Size() == 0) {
			return path, true
		}
	}
	return "", false
}
