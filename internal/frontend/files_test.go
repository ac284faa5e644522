package frontend

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestTheFilesOfAListener(t *testing.T) {
	dir := t.TempDir()
	c := listener("unix://"+filepath.Join(dir, "s"), config.Shared)
	c.TLS = &config.ListenerTLS{CertFile: filepath.Join(dir, "crt"), KeyFile: filepath.Join(dir, "key")}
	writePair(t, c.TLS.CertFile, c.TLS.KeyFile, "a")
	f := start(t, c)
	for _, name := range []string{"s", "key"} {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	f.RefreshCertificates()
	files := f.Files(t.Context())
	if len(files) != 2 {
		t.Fatalf("files: %+v", files)
	}
	if restored, err := files[0].Keep(); !restored || err != nil || files[0].What != Socket {
		t.Errorf("%s: Keep() = %v, %v", files[0].What, restored, err)
	}
	if _, err := files[1].Keep(); err == nil {
		t.Errorf("%s: a missing key is not reported", files[1].What)
	}
}
