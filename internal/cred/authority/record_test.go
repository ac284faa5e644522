package authority

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyCertificatesMakeARecord(t *testing.T) {
	for name, want := range map[string]bool{"1f.json": true, ".keep": false} {
		record := filepath.Join(t.TempDir(), RecordDirectory)
		err := errors.Join(os.Mkdir(record, 0o700), os.WriteFile(filepath.Join(record, name), nil, 0o600))
		if got := HasRecord(filepath.Dir(record)); err != nil || got != want {
			t.Errorf("%s: %t, %v", name, got, err)
		}
	}
}

func TestACopyIsARecordOnlyWithTheKey(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, RecordDirectory), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		add  string
		want bool
	}{{RecordDirectory + "/1f.json", true}, {RecordDirectory + "/" + CopyMarker, false}, {KeyFile, true}} {
		err := os.WriteFile(filepath.Join(dir, step.add), nil, 0o600)
		if got := HasRecord(dir); err != nil || got != step.want {
			t.Errorf("with %s: %t, %v", step.add, got, err)
		}
	}
}
