package decision

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

func TestALossIsReportedUntilItsNoteIsDeleted(t *testing.T) {
	for _, lost := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "state.json")
		if !Missing(path) || Missing("") || Create(filepath.Join(path, "below"), lost) == nil || Create(path, lost) != nil {
			t.Fatal("want a missing file that can be created, and only in a directory that exists")
		}
		if _, err := ReadState(path); err != nil || Missing(path) || (Loss(path) != nil) != lost {
			t.Errorf("lost: %t; reported: %v; reading: %v", lost, Loss(path), err)
		}
		if os.Remove(path + ".lost"); Loss(path) != nil {
			t.Error("the loss is still reported")
		}
	}
}

func TestMarksAreLeftOnceTheFileHasARevocation(t *testing.T) {
	dir := t.TempDir()
	open := func(m Marks) *Store {
		t.Helper()
		s, err := Open(filepath.Join(dir, "state.json"), zap.NewNop(), stall.Subject{})
		if err != nil {
			t.Fatal(err)
		}
		s.LeaveMarks(m)
		return s
	}
	marks := Marks{Paths: []string{filepath.Join(dir, "missing", "mark"), filepath.Join(dir, "mark")}, Installation: "first"}
	s := open(marks)
	if err := s.Drain("prod", "a", true); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Keep(); err != nil || marks.Exist() {
		t.Errorf("after a drain: %v; marked: %t", err, marks.Exist())
	}
	if err := s.Revoke("ann", time.Time{}, ""); err != nil || marks.Exist() {
		t.Errorf("a revocation: %v; it has waited for the disks of the marks: %t", err, marks.Exist())
	}
	if _, err := s.Keep(); err != nil || !marks.Exist() {
		t.Errorf("after a revocation: %v; marked: %t", err, marks.Exist())
	}
	marks.Installation = "second"
	if marks.Exist() {
		t.Error("the mark of another installation counts")
	}
	if open(marks); !marks.Exist() {
		t.Error("a file that already has a revocation gets no mark")
	}
}
