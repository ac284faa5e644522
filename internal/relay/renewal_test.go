package relay

import (
	"os"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func rename(t *testing.T, from, to string) {
	t.Helper()
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
}

func TestRenewedCertificateIsUsedWithoutAReload(t *testing.T) {
	caller, peer, ca := pair(t)
	open := caller.open(peer)
	before, _ := peer.Expiries()
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	files, renewed := peer.config.Relay, configOf(t, ca, peer.config.NodeName, pki.Until(until)).Relay
	want := func(when string, expires time.Time, usable bool) {
		t.Helper()
		peer.RefreshCertificates()
		_, err := peer.Files()[0].Keep()
		if got, _ := peer.Expiries(); !got.Expires.Equal(expires) || (err == nil) != usable {
			t.Errorf("%s: the certificate in use expires at %v, want %v; the files' error is %v", when, got, expires, err)
		}
		wantEcho(t, open)
		wantEcho(t, caller.open(peer))
	}
	want("before the renewal", before.Expires, true)
	rename(t, renewed.KeyFile, files.KeyFile)
	want("with the new key and the old certificate", before.Expires, false)
	rename(t, renewed.CertFile, files.CertFile)
	if err := os.Chmod(files.KeyFile, 0o666); err != nil {
		t.Fatal(err)
	}
	want("with a key that others can read", before.Expires, false)
	if err := os.Chmod(files.KeyFile, 0o600); err != nil {
		t.Fatal(err)
	}
	want("after the renewal", until, true)
}

func TestReplacedAuthorityEndsItsCallersWithoutAReload(t *testing.T) {
	caller, peer, _ := pair(t)
	wantEcho(t, caller.open(peer))
	files, next := peer.config.Relay, configOf(t, fakeapi.NewCA(t), peer.config.NodeName).Relay
	rename(t, next.KeyFile, files.KeyFile)
	rename(t, next.CertFile, files.CertFile)
	rename(t, next.CAFile, files.CAFile)
	peer.RefreshCertificates()
	peer.awaitRefusal("certificate")
}

func TestHostWithoutARelayHasNoCertificate(t *testing.T) {
	var none *Relay
	none.RefreshCertificates()
	if own, authority := none.Expiries(); !own.Expires.IsZero() || !authority.Expires.IsZero() || none.Files() != nil {
		t.Errorf("expiries %v and %v, files %v", own, authority, none.Files())
	}
}
