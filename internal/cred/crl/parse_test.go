package crl

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
)

func publish(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestListsAreSharedOnlyForTheSameContentAndCAs(t *testing.T) {
	a, b := issue(t, nil, "a", 1, signer), issue(t, nil, "b", 2, signer)
	path := filepath.Join(t.TempDir(), "crl")
	read := func(cas ...*authority) *Lists {
		t.Helper()
		lists, err := Read(path, certificates(cas...))
		if err != nil {
			t.Fatal(err)
		}
		return lists
	}
	publish(t, path, inPEM("X509 CRL", a.list(t, nil, 7), b.list(t, nil, 8, 9)))
	first := read(a)
	if read(a) != first {
		t.Error("the same file was parsed again")
	}
	if got := read(b).Revoked(); got != 2 {
		t.Errorf("for another CA, it revokes %d certificates, want 2", got)
	}
	if got := read(a, b).Revoked(); got != 3 {
		t.Errorf("for both CAs, it revokes %d certificates, want 3", got)
	}
	publish(t, path, a.list(t, nil, 4, 5, 6, 7))
	if got := read(a).Revoked(); got != 4 || first.Revoked() != 1 {
		t.Errorf("after a change, it revokes %d certificates and the former lists %d, want 4 and 1", got, first.Revoked())
	}
}

func TestARejectedFileIsNotParsedAgain(t *testing.T) {
	a, b := issue(t, nil, "a", 1, signer), issue(t, nil, "b", 2, signer)
	file, cas := a.list(t, nil, make([]int64, 200)...), []*x509.Certificate{b.Certificate}
	path := filepath.Join(t.TempDir(), "crl")
	publish(t, path, file)
	parsing := testing.AllocsPerRun(1, func() { Parse(file, cas) })
	reading := testing.AllocsPerRun(20, func() {
		if _, err := Read(path, cas); err == nil {
			t.Error("a file without the CA's list is accepted")
		}
	})
	if reading > parsing/2 {
		t.Errorf("reading again takes %.0f allocations, and parsing %.0f", reading, parsing)
	}
}
