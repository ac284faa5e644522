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
	ID                                      string // an ID, or a prefix of one
	Client, Person, Cluster, Namespace, Pod string
	// Since and Until select the sessions that ran at some time between them.
	Since, Until time.Time
	// Limit keeps only that many sessions, the latest ones.
	Limit int
}

// Matches reports whether the filter selects a session. It ignores Limit.
func (f *Filter) Matches(s *Session) bool {
	is := func(want, value string) bool { return want == "" || want == value }
	byCaller := is(f.Client, s.Client) && is(f.Person, s.Person)
	inPod := is(f.Cluster, s.Cluster) && is(f.Namespace, s.Namespace) && is(f.Pod, s.Pod)
	tooEarly := !s.Ended.IsZero() && s.Ended.Before(f.Since)
	tooLate := !f.Until.IsZero() && s.Started.After(f.Until)
	return strings.HasPrefix(s.ID, f.ID) && byCaller && inPod && !tooEarly && !tooLate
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

// List returns the recordings in a directory's index, the oldest first. A recording without an end time
// is still running, or was running when its process crashed. List skips damaged entries: see [VerifyAll].
func List(dir string, f Filter) ([]Session, error) {
	if f.Limit > 0 && f.ID == "" {
		for _, days := range []int{7, 90} { // try recent days first, which usually have enough sessions
			recent := f
			if recent.Since = time.Now().AddDate(0, 0, -days); !recent.Since.After(f.Since) {
				break
			}
			found, err := list(dir, recent)
			enough := len(found) == f.Limit && found[0].Started.After(recent.Since)
			if err != nil || enough {
				return found, err
			}
		}
	}
	return list(dir, f)
}

func list(dir string, f Filter) ([]Session, error) {
	parts, err := splitIndex(dir, f.Since)
	if err != nil {
		return nil, err
	}
	removed, err := parts.lastRemoval()
	if err != nil {
		return nil, err
	}
	var found []Session
	open := make(map[string]*Session)
	err = parts.read(f.ID, func([]byte) {}, func(l *line) {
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
	})
	for _, s := range open {
		if f.Matches(s) {
			found = append(found, *s)
		}
	}
	return f.latest(found), err
}

// Unindexed returns the paths of the recordings in a directory that [List] cannot return, because
// their entries in the index are missing or damaged. It may overlook damage before since.
func Unindexed(dir string, since time.Time) (paths []string, err error) {
	files, err := recordingFiles(dir)
	if err != nil {
		return nil, err
	}
	parts, err := splitIndex(dir, since)
	if err != nil {
		return nil, err
	}
	ended := func(id []byte) {
		delete(files, string(id)+plainSuffix)
		delete(files, string(id)+encryptedSuffix)
	}
	err = parts.read("", ended, func(l *line) {
		if l.Event == eventBegin || l.Event == eventEnd {
			delete(files, l.Session.File())
		}
	})
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if exists(dir, name) { // retention may have just removed the file and its entries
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
