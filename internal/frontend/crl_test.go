package frontend

import (
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestRevocationListsAreReloaded(t *testing.T) {
	dir := t.TempDir()
	files := config.ListenerTLS{
		CertFile: filepath.Join(dir, "tls.crt"), KeyFile: filepath.Join(dir, "tls.key"),
		ClientCAFile: filepath.Join(dir, "ca.crt"), ClientCRLFile: filepath.Join(dir, "ca.crl"),
	}
	write := func(path string, content []byte) {
		t.Helper()
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ca, next := fakeapi.NewCA(t), fakeapi.NewCA(t)
	cert, key := ca.ServerCertificate(t)
	write(files.CertFile, cert)
	write(files.KeyFile, key)
	write(files.ClientCAFile, ca.PEM)
	if _, err := openCertificates(files, nil); err == nil || !strings.Contains(err.Error(), files.ClientCRLFile) {
		t.Errorf("without the file: error %v", err)
	}
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	write(files.ClientCRLFile, ca.RevocationList(t, until))
	c, err := openCertificates(files, nil)
	if err != nil {
		t.Fatal(err)
	}
	core, logs := observer.New(zap.InfoLevel)
	l := New(config.Listener{}, Options{Log: zap.New(core)})
	serve := func(c *Certificates) {
		t.Helper()
		if err := l.Update(&Service{Certificates: c, EndCertificates: func(func([]*x509.Certificate) bool) {}}); err != nil {
			t.Fatal(err)
		}
	}
	serve(c)
	server := pemcert.Parse(cert)[0]
	stale := ca.RevocationList(t, until)
	for _, step := range []struct {
		name    string
		change  func()
		revoked int
		logged  string // "" for nothing
	}{
		{"nothing has changed", func() {}, 0, ""},
		{"a new list", func() { write(files.ClientCRLFile, ca.RevocationList(t, until, server)) }, 1, "reloaded the revocation lists of clients' certificates"},
		{"others may write it", func() { chmod(t, files.ClientCRLFile, 0o666) }, 1, "cannot use the new revocation lists of clients' certificates; keeping the previous ones"},
		{"that goes on", func() {}, 1, ""},
		{"it is damaged", func() { chmod(t, files.ClientCRLFile, 0o600); write(files.ClientCRLFile, []byte("no")) }, 1, "cannot use the new revocation lists of clients' certificates; keeping the previous ones"},
		{"it is good again", func() { write(files.ClientCRLFile, ca.RevocationList(t, until)) }, 0, "reloaded the revocation lists of clients' certificates"},
		{"a new authority without a list", func() { write(files.ClientCAFile, append(next.PEM, ca.PEM...)) }, 0, "cannot use the new revocation lists of clients' certificates; keeping the previous ones"},
		{"with a list", func() {
			write(files.ClientCRLFile, append(next.RevocationList(t, until), ca.RevocationList(t, until, server)...))
		}, 1, "reloaded the revocation lists of clients' certificates"},
		{"last week's list", func() {
			write(files.ClientCRLFile, append(next.RevocationList(t, until), stale...))
		}, 1, "cannot use the new revocation lists of clients' certificates; keeping the previous ones"},
	} {
		step.change()
		l.RefreshCertificates()
		if got := l.revocations.Load().Revoked(); got != step.revoked {
			t.Errorf("%s: %d revoked, want %d", step.name, got, step.revoked)
		}
		var logged string
		for _, entry := range logs.TakeAll() {
			if strings.Contains(entry.Message, "revocation lists") {
				logged += entry.Message
			}
		}
		if logged != step.logged {
			t.Errorf("%s: logged %q, want %q", step.name, logged, step.logged)
		}
	}
	if got := l.RevocationsExpire(); !got.Equal(until) {
		t.Errorf("the lists expire at %v, want %v", got, until)
	}
	// Another configuration does not bring it back either.
	moved := files
	moved.ClientCRLFile = filepath.Join(dir, "moved.crl")
	write(moved.ClientCRLFile, append(next.RevocationList(t, until), stale...))
	if _, err := l.CertificatesOf(moved); err == nil || !strings.Contains(err.Error(), moved.ClientCRLFile+": the list of the CA") {
		t.Errorf("last week's list in another file: %v", err)
	}
	serve(nil)
	if got := l.RevocationsExpire(); !got.IsZero() {
		t.Errorf("without lists: they expire at %v", got)
	}
}

// TestAnUnusableRevocationListIsParsedOnce: one with 100,000 entries takes a tenth of a
// second of a core, and the files are looked at every second.
func TestAnUnusableRevocationListIsParsedOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ca.crl")
	put := func(content string) {
		t.Helper()
		long := time.Now().Add(-time.Hour)
		if err := errors.Join(os.WriteFile(path, []byte(content), 0o600), os.Chtimes(path, long, long)); err != nil {
			t.Fatal(err)
		}
	}
	c := &Certificates{files: config.ListenerTLS{ClientCRLFile: path}}
	c.current.Store(&tlsState{})
	c.revoked.Store(&revocations{lists: &crl.Lists{}})
	l := New(config.Listener{}, Options{Log: zap.NewNop()})
	refresh := func() *revocations {
		l.refreshRevocations(&Service{Certificates: c})
		return c.revoked.Load()
	}
	put("damaged")
	first := refresh()
	if first.failure == nil {
		t.Fatal("a damaged file is in use")
	}
	if refresh() != first {
		t.Error("the same file was read again")
	}
	put("also damaged")
	if refresh() == first {
		t.Error("another file was not read")
	}
	chmod(t, path, 0o666)
	if first = refresh(); refresh() == first {
		t.Error("a file that others may write is not looked at again: its owner may change unseen")
	}
}

func chmod(t *testing.T, path string, mode os.FileMode) {
	t.Helper()
	if err := os.Chmod(path, mode); err != nil {
		t.Fatal(err)
	}
}
