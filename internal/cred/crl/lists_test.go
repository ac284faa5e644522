package crl

import (
	"crypto/x509"
	"math/big"
	"testing"
	"time"
)

func TestAHigherNumberDoesNotLetAnEarlierListLiftARevocation(t *testing.T) {
	ca := issue(t, nil, "ca", 1, signer)
	edition := func(number int64, age time.Duration, revoked ...int64) *Lists {
		t.Helper()
		file := ca.list(t, func(l *x509.RevocationList) {
			l.Number = big.NewInt(number)
			l.ThisUpdate = time.Now().Add(-age)
		}, revoked...)
		lists, err := Parse(file, certificates(ca))
		if err != nil {
			t.Fatal(err)
		}
		return lists
	}
	current := edition(1, time.Hour, 7, 8)
	for name, c := range map[string]struct {
		next     *Lists
		accepted bool
	}{
		"a list from before the CA was rebuilt":          {edition(90, 2*time.Hour, 7), false},
		"a revocation after the CA's clock was set back": {edition(2, 2*time.Hour, 7, 8, 9), true},
		"a later list that drops an expired certificate": {edition(2, 0, 8), true},
	} {
		if err := c.next.After(current); (err == nil) != c.accepted {
			t.Errorf("%s: error %v, want accepted = %v", name, err, c.accepted)
		}
	}
}
