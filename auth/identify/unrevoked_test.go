package identify

import (
	"crypto/x509"
	"testing"
)

func TestOnlyTheSameCredentialsAreRememberedAsNotRevoked(t *testing.T) {
	d := newDirectory(t, []Client{{Name: "dev", Match: []Match{{UnixGroup: "dev"}}}}, Options{Users: withGroups()})
	r := d.Revoked(nil)
	ca := new(x509.Certificate)
	signed := func(signature string) *certificate {
		return &certificate{leaf: &x509.Certificate{Signature: []byte(signature)}, issuer: ca}
	}
	trustedDirectly := signed("a")
	trustedDirectly.issuer = trustedDirectly.leaf
	one, two := &tokenEntry{sum: digest{1}}, &idToken{sum: digest{2}}
	checks := func(client string, all ...credential) (n int) {
		i := Identity{Client: client}
		copy(i.credentials[:], all)
		for range 2 {
			if r.Refuses(&i, func() bool { n++; return client == "revoked" }) != (client == "revoked") {
				t.Errorf("%s gets the wrong result", client)
			}
		}
		return n
	}
	for n, c := range []struct{ got, want int }{
		{checks("dev", one), 1},
		{checks("dev", one), 0},
		{checks("dev", two), 1},
		{checks("ops", two), 1},
		{checks("revoked", two), 2},
		{checks("dev", one, two), 2},
		{checks("dev", signed("a")), 1},
		{checks("dev", signed("b")), 1},
		{checks("dev", trustedDirectly), 1},
		{checks("dev", signed("")), 2},
		{checks("dev", &uidEntry{uid: 0}, one), 1},
		{checks("dev", &uidEntry{uid: 2001}), 1},
		{checks("dev", &uidEntry{uid: 2001}, &minted{uid: 2001}), 0},
		{checks("dev", &uidEntry{uid: 2001}, &minted{uid: 2002}), 2},
	} {
		if c.got != c.want {
			t.Errorf("identity %d was checked %d times, want %d", n, c.got, c.want)
		}
	}
	if _, err := d.system.members.of(t.Context(), 2001); err != nil {
		t.Fatal(err)
	}
	if got := checks("dev", &uidEntry{uid: 2001}); got != 1 {
		t.Errorf("after the lookup of her groups, a user was checked %d times", got)
	}
}
