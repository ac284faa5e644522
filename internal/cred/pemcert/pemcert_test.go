package pemcert

import (
	"bytes"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }

func TestOnlyParseSkipsAMalformedCertificate(t *testing.T) {
	a, b := pki.NewAuthority("a"), pki.NewAuthority("b")
	malformed := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("damaged")})
	otherType := bytes.ReplaceAll(a.PEM, []byte("CERTIFICATE"), []byte("OTHER"))
	text := slices.Concat([]byte("# a comment\n"), a.PEM, malformed, otherType, b.PEM)
	if got := Blocks(text); len(got) != 3 {
		t.Errorf("got %d blocks, want 3", len(got))
	}
	if got := Parse(text); len(got) != 2 || !got[0].Equal(a.Certificate) || !got[1].Equal(b.Certificate) {
		t.Errorf("got %v, want a and b", got)
	}
}

func TestExtractFileReturnsNothingButCertificates(t *testing.T) {
	a := pki.NewAuthority("a")
	b := pki.NewAuthority("b")
	path := filepath.Join(t.TempDir(), "ca.pem")
	if _, err := ExtractFile(path); err == nil {
		t.Error("a missing file is accepted")
	}
	for name, c := range map[string]struct{ text, want []byte }{
		"a key is between certificates":      {slices.Concat(a.PEM, a.KeyPEM, b.PEM), slices.Concat(a.PEM, b.PEM)},
		"a byte order mark is in the middle": {slices.Concat(a.KeyPEM, []byte("\ufeff"), a.PEM), a.PEM},
		"there is only a key":                {a.KeyPEM, nil},
	} {
		if err := os.WriteFile(path, c.text, 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := ExtractFile(path)
		if !bytes.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, c.want)
		}
		if !HasKey(c.text) || HasKey(got) {
			t.Errorf("%s: HasKey is %t before and %t after", name, HasKey(c.text), HasKey(got))
		}
	}
}
