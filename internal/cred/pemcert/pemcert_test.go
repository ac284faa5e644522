package pemcert

import (
	"bytes"
	"encoding/pem"
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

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
