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
		if HasRecord(filepath.Dir(record)) {
			t.Error("a copy without the key counts as a record")
		}
		err = errors.Join(err, os.WriteFile(filepath.Join(filepath.Dir(record), KeyFile), nil, 0o600))
		if got := HasRecord(filepath.Dir(record)); err != nil || got != want {
			t.Errorf("%s: %t, %v", name, got, err)
		}
	}
}
