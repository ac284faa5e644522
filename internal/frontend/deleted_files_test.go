package frontend

import (
	"os"
	"path/filepath"
	"testing"
	"time"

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

func TestAKeyThatComesBackUnchangedEndsTheFailure(t *testing.T) {
	dir := t.TempDir()
	c := listener("127.0.0.1:0", config.Shared)
	c.TLS = &config.ListenerTLS{CertFile: filepath.Join(dir, "crt"), KeyFile: filepath.Join(dir, "key")}
	writePair(t, c.TLS.CertFile, c.TLS.KeyFile, "a")
	pad(t, time.Now().Add(-time.Hour), c.TLS.CertFile, c.TLS.KeyFile)
	f := start(t, c)
	for _, move := range [][2]string{{"key", "away"}, {"away", "key"}} {
		if err := os.Rename(filepath.Join(dir, move[0]), filepath.Join(dir, move[1])); err != nil {
			t.Fatal(err)
		}
		f.RefreshCertificates()
		if _, err := f.Files(t.Context())[0].Keep(); (err == nil) != (move[1] == "key") {
			t.Errorf("after the move to %s: %v", move[1], err)
		}
	}
}
