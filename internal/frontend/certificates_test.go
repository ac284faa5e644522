package frontend

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// writePair writes a self-signed certificate and its key.
func writePair(t *testing.T, certFile, keyFile, commonName string) {
	t.Helper()
	pair := pki.NewAuthority(commonName)
	for file, content := range map[string][]byte{certFile: pair.PEM, keyFile: pair.KeyPEM} {
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		// Later than what was there, whatever the file system's clock.
		later := time.Now().Add(time.Duration(time.Now().UnixNano() % int64(time.Hour)))
		if err := os.Chtimes(file, later, later); err != nil {
			t.Fatal(err)
		}
	}
}

func commonNameOf(t *testing.T, c *tls.Config) string {
	t.Helper()
	leaf, err := x509.ParseCertificate(c.Certificates[0].Certificate[0])
	if err != nil {
		t.Fatal(err)
	}
	return leaf.Subject.CommonName
}

func TestChangedCertificatesAreReloaded(t *testing.T) {
	dir := t.TempDir()
	files := config.ListenerTLS{CertFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key"), ClientCAFile: filepath.Join(dir, "ca.crt")}
	caKey := filepath.Join(dir, "ca.key")
	writePair(t, files.CertFile, files.KeyFile, "first")
	writePair(t, files.ClientCAFile, caKey, "first CA")
	c, err := openCertificates(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	state := c.current.Load()
	if commonNameOf(t, state.config) != "first" || state.config.ClientAuth != tls.RequestClientCert || !state.config.SessionTicketsDisabled {
		t.Errorf("certificate %q, client auth %v, tickets disabled %t", commonNameOf(t, state.config), state.config.ClientAuth, state.config.SessionTicketsDisabled)
	}
	if changed, err := c.refresh(); changed || err != nil || c.current.Load() != state {
		t.Errorf("with the same files: changed %t, error %v", changed, err)
	}

	writePair(t, files.CertFile, files.KeyFile, "second")
	if changed, err := c.refresh(); changed || err != nil || commonNameOf(t, c.current.Load().config) != "second" {
		t.Errorf("with a new certificate: authority changed %t, error %v, certificate %q", changed, err, commonNameOf(t, c.current.Load().config))
	}

	before := c.caDigest()
	writePair(t, files.ClientCAFile, caKey, "second CA")
	if changed, err := c.refresh(); !changed || err != nil || c.caDigest() == before {
		t.Errorf("with a new authority: changed %t, error %v", changed, err)
	}
}

// pad makes files of one size and one time.
func pad(t *testing.T, at time.Time, files ...string) {
	t.Helper()
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		content = append(content, bytes.Repeat([]byte("\n"), 4096-len(content))...)
		if err := os.WriteFile(file, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(file, at, at); err != nil {
			t.Fatal(err)
		}
	}
}

// A package manager or cp -p sets the time of files.
func TestCertificatesOfTheSameSizeAndTimeAreReloaded(t *testing.T) {
	dir := t.TempDir()
	files := config.ListenerTLS{CertFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key")}
	next := config.ListenerTLS{CertFile: filepath.Join(dir, "next.crt"), KeyFile: filepath.Join(dir, "next.key")}
	writePair(t, files.CertFile, files.KeyFile, "first")
	writePair(t, next.CertFile, next.KeyFile, "second")
	pad(t, time.Now().Add(-time.Hour), files.CertFile, files.KeyFile, next.CertFile, next.KeyFile)
	c, err := openCertificates(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	for from, to := range map[string]string{next.CertFile: files.CertFile, next.KeyFile: files.KeyFile} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := c.refresh(); err != nil || commonNameOf(t, c.current.Load().config) != "second" {
		t.Errorf("certificate %q, error %v, want the second", commonNameOf(t, c.current.Load().config), err)
	}
}

func TestRewrittenCertificatesAreNotReported(t *testing.T) {
	dir := t.TempDir()
	files := config.ListenerTLS{CertFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key")}
	writePair(t, files.CertFile, files.KeyFile, "first")
	c, err := openCertificates(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	before := c.current.Load()
	pad(t, time.Now(), files.CertFile, files.KeyFile)
	for range 2 { // twice, because the files are so young
		if _, err := c.refresh(); err != nil {
			t.Fatal(err)
		}
		if current := c.current.Load(); current == before || current.newer(before) {
			t.Errorf("reloaded: %t, reported: %t", current != before, current.newer(before))
		}
	}
	writePair(t, files.CertFile, files.KeyFile, "second")
	if _, err := c.refresh(); err != nil || !c.current.Load().newer(before) {
		t.Errorf("another certificate is not reported (error %v)", err)
	}
}

func TestACertificateWithoutItsKeyLeavesTheOldPair(t *testing.T) {
	dir := t.TempDir()
	files := config.ListenerTLS{CertFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key")}
	writePair(t, files.CertFile, files.KeyFile, "first")
	c, err := openCertificates(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	writePair(t, files.CertFile, filepath.Join(dir, "other.key"), "second") // its key is not there yet
	if _, err := c.refresh(); err == nil {
		t.Error("no error for a certificate and another key")
	}
	if _, err := c.refresh(); err != nil {
		t.Errorf("the same error is returned again: %v", err)
	}
	if got := commonNameOf(t, c.current.Load().config); got != "first" {
		t.Errorf("certificate %q, want the first one to stay", got)
	}
	if err := os.Rename(filepath.Join(dir, "other.key"), files.KeyFile); err != nil {
		t.Fatal(err)
	}
	if _, err := c.refresh(); err != nil || commonNameOf(t, c.current.Load().config) != "second" || c.current.Load().failure != "" {
		t.Errorf("once the key is there: error %v, certificate %q", err, commonNameOf(t, c.current.Load().config))
	}
}
