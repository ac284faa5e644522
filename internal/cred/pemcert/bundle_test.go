package pemcert

import (
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

func TestOnlyTheSameTextSharesABundle(t *testing.T) {
	a, b := pki.NewAuthority("a"), pki.NewAuthority("b")
	first := ParseBundle(a.PEM)
	if again := ParseBundle(a.PEM); again != first {
		t.Error("the same text was parsed again")
	}
	other := ParseBundle(b.PEM)
	if other.Pool.Equal(first.Pool) || len(other.Certificates) != 1 || !other.Certificates[0].Equal(b.Certificate) {
		t.Errorf("another text has %+v", other)
	}
	if got := ParseBundle([]byte("no certificate")); got != nil {
		t.Errorf("a text without certificates has %+v", got)
	}
}
