package decision

import (
	"os"
	"path/filepath"
	"testing"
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
