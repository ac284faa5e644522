package recording

import (
	"cmp"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Filter selects sessions. Empty fields select all.
type Filter struct {
	ID                                      string // or its beginning
	Client, Person, Cluster, Namespace, Pod string
	// Since and Until select the shells that ran at some time between them.
	Since, Until time.Time
	// Limit keeps that many of the latest.
	Limit int
}

// Matches ignores the limit.
func (f *Filter) Matches(s *Session) bool {
	is := func(want, value string) bool { return want == "" || want == value }
	return strings.HasPrefix(s.ID, f.ID) && is(f.Client, s.Client) && is(f.Person, s.Person) &&
		is(f.Cluster, s.Cluster) && is(f.Namespace, s.Namespace) && is(f.Pod, s.Pod) &&
		(s.Ended.IsZero() || !s.Ended.Before(f.Since)) && (f.Until.IsZero() || !s.Started.After(f.Until))
}

func byStart(a, b Session) int { return cmp.Or(a.Started.Compare(b.Started), cmp.Compare(a.ID, b.ID)) }

// latest sorts sessions, and applies the limit.
func (f *Filter) latest(sessions []Session) []Session {
	slices.SortFunc(sessions, byStart)
	if f.Limit > 0 && len(sessions) > f.Limit {
		return slices.Delete(sessions, 0, len(sessions)-f.Limit)
	}
	return sessions
}

// List returns the recordings that a directory's index has, the oldest first. One without an end
// is being written, or was when its process crashed. List skips damaged entries: see [Verify].
func List(dir string, f Filter) ([]Session, error) {
	removed, err := lastRemoval(dir)
	if err != nil {
		return nil, err
	}
	var found []Session
	open := make(map[string]*Session)
	err = readIndex(dir, f.ID, func(l *line) bool {
		switch l.Event {
		case eventBegin:
			open[l.Session.ID] = l.Session
		case eventEnd, eventCancel:
			delete(open, l.Session.ID)
		}
		// A copy of the directory may keep what retention has removed from the host.
		if l.Event == eventEnd && f.Matches(l.Session) && (l.Number > removed.Through || exists(dir, l.Session.File())) {
			if found = append(found, *l.Session); f.Limit > 0 && len(found)/2 > f.Limit {
				found = f.latest(found)
			}
		}
		return true
	})
	for _, s := range open {
		if f.Matches(s) {
			found = append(found, *s)
		}
	}
	return f.latest(found), err
}

// Unindexed returns the paths of the recordings in a directory that [List] cannot return, because
// their entries in the index are missing or damaged.
func Unindexed(dir string) (paths []string, err error) {
	files, err := recordingFiles(dir)
	if err != nil {
		return nil, err
	}
	err = readIndex(dir, "", func(l *line) bool {
		if l.Event == eventBegin || l.Event == eventEnd {
			delete(files, l.Session.File())
		}
		return true
	})
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if exists(dir, name) { // or retention has removed it with its entries
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, err
}

// recordingFiles returns the names of the recordings in a directory.
func recordingFiles(dir string) (map[string]bool, error) {
	all, err := os.ReadDir(dir)
	files := make(map[string]bool)
	for _, e := range all {
		if strings.HasSuffix(e.Name(), plainSuffix) || strings.HasSuffix(e.Name(), encryptedSuffix) {
			files[e.Name()] = true
		}
	}
	return files, err
}

func exists(dir, name string) bool {
	_, err := os.Lstat(filepath.Join(dir, name))
	return err == nil
}
