package setupcmd

import (
	"os"
	"path/filepath"
	"testing"
)

func TestASecretMakesItsFilePrivate(t *testing.T) {
	f, err := os.OpenFile(filepath.Join(t.TempDir(), "bundle"), os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := writeSecret(f, []byte("secret")); err != nil {
		t.Fatal(err)
	}
	if info, err := f.Stat(); err != nil || info.Mode() != 0o600 || info.Size() != 6 {
		t.Errorf("%v, %v", info, err)
	}
}
