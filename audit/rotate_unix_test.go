//go:build unix

package audit

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// story is the audit IDs of a log's lines, and for an event about a gap what is missing.
func story(t *testing.T, text string) (all []string) {
	t.Helper()
	for line := range strings.Lines(text) {
		e := decode(t, []byte(line))
		if e.Verb == "gap" {
			all = append(all, "lost "+e.Annotations["kuberelay/events-lost"]+", deleted "+e.Annotations["kuberelay/file-deleted"])
		} else {
			all = append(all, string(e.AuditID))
		}
	}
	return all
}

func wantStory(t *testing.T, path string, want ...string) {
	t.Helper()
	if diff := cmp.Diff(want, story(t, content(t, path))); diff != "" {
		t.Errorf("%s (-want +got)\n%s", path, diff)
	}
}

func wantKeep(t *testing.T, l *Log, restored bool, failure string) {
	t.Helper()
	got, err := l.Keep()
	if got != restored || (err == nil) != (failure == "") || err != nil && !strings.Contains(err.Error(), failure) {
		t.Fatalf("Keep() = %v, %v; want %v, %q", got, err, restored, failure)
	}
}

func TestEventsFollowThePath(t *testing.T) {
	const deleted = "lost 0, deleted true"
	for name, c := range map[string]struct {
		happens func(path string) error
		want    []string
	}{
		"nothing happens": {func(string) error { return nil }, []string{"1", "2", "3"}},
		"renamed":         {func(path string) error { return os.Rename(path, path+".1") }, []string{"3"}},
		"renamed and created": {func(path string) error {
			return errors.Join(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
		}, []string{"3"}},
		"truncated": {func(path string) error { return os.Truncate(path, 0) }, []string{"2", "3"}},
		"deleted":   {os.Remove, []string{"2", deleted, "3"}},
		"replaced": {func(path string) error {
			return errors.Join(os.WriteFile(path+".1", nil, 0o600), os.Rename(path+".1", path))
		}, []string{"2", deleted, "3"}},
	} {
		t.Run(name, func(t *testing.T) {
			l, path := open(t, Options{})
			check(t, write(l, "1"))
			wantKeep(t, l, false, "")
			check(t, c.happens(path))
			check(t, write(l, "2"))
			wantKeep(t, l, slices.Contains(c.want, deleted), "")
			check(t, write(l, "3"))
			wantKeep(t, l, false, "")
			wantStory(t, path, c.want...)
			if strings.HasPrefix(name, "renamed") {
				wantStory(t, path+".1", "1", "2")
			}
		})
	}
}

func TestADeletedLogThatCannotBeCreatedTakesNoEvents(t *testing.T) {
	l, path := open(t, Options{})
	check(t, os.RemoveAll(filepath.Dir(path)))
	check(t, write(l, "1"))
	for range 2 {
		wantKeep(t, l, false, "cannot be created again")
	}
	if write(l, "2") == nil || l.Healthy() == nil {
		t.Error("an event counts as written")
	}
	check(t, os.Mkdir(filepath.Dir(path), 0o700))
	wantKeep(t, l, true, "")
	wantStory(t, path, "1", "lost 1, deleted true")
}

func TestALogThatWouldBeRefusedAtTheNextStartIsReported(t *testing.T) {
	l, path := open(t, Options{})
	check(t, os.Chmod(path, 0o666))
	wantKeep(t, l, false, "chmod go-w")
	check(t, write(l, "1"))
	check(t, os.Chmod(path, 0o640))
	wantKeep(t, l, false, "")
	wantStory(t, path, "1")
}

func TestClosingSavesTheLastEventsOfADeletedLog(t *testing.T) {
	l, path := open(t, Options{})
	check(t, errors.Join(os.Remove(path), write(l, "1"), l.Close()))
	wantStory(t, path, "1", "lost 0, deleted true")

	l, path = open(t, Options{})
	check(t, errors.Join(os.RemoveAll(filepath.Dir(path)), write(l, "1")))
	if err := l.Close(); err == nil || !strings.Contains(err.Error(), "its last events may be missing") {
		t.Errorf("Close() = %v without a directory", err)
	}
}

// A host that is not ready gets no request that would find out.
func TestRoomOnTheDiskIsFoundWithoutARequest(t *testing.T) {
	d, lost := &disk{}, 0
	l := openOn(t, d, Options{OnError: func(error) { lost++ }})
	if err := write(l, "1"); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("Write() = %v", err)
	}
	wantKeep(t, l, false, "no space left")
	d.free = 1 << 20
	wantKeep(t, l, false, "")
	if got := story(t, d.String()); !slices.Equal(got, []string{"lost 1, deleted false"}) || lost != 1 || l.Healthy() != nil {
		t.Errorf("the log has %q, %d events count as lost, Healthy() = %v", got, lost, l.Healthy())
	}
}

func TestFileNumberGrowsWithEachFileThatLacksEarlierEvents(t *testing.T) {
	path := filepath.Join(t.TempDir(), "audit.jsonl")
	l, err := Open(Config{File: path}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	keep := func() error {
		_, err := l.Keep()
		return err
	}
	for _, c := range []struct {
		name   string
		change func() error
		grows  bool
	}{
		{"reopened", l.Reopen, false},
		{"renamed", func() error { return os.Rename(path, path+".1") }, true},
		{"deleted", func() error { return os.Remove(path) }, true},
		{"truncated", func() error { return os.Truncate(path, 0) }, true},
	} {
		before := l.FileNumber()
		if err := errors.Join(l.Write(&Event{RequestObject: []byte("{}")}), keep(), c.change(), keep()); err != nil {
			t.Fatal(err)
		}
		if grown := l.FileNumber() > before; grown != c.grows {
			t.Errorf("%s: the number has grown: %t", c.name, grown)
		}
	}
}
