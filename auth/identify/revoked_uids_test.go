package identify

import (
	"testing"
	"time"
)

func TestWhoseATokenOfAnotherHostIs(t *testing.T) {
	own, other := randomMinter(nil), randomMinter(nil)
	d := newDirectory(t, []Client{
		{Name: "robert", Match: []Match{{UnixUser: "bob"}}},
		{Name: "job", Match: []Match{{UID: new(uint32(4000))}}},
		{Name: "shift", Match: []Match{{UnixUser: "cid"}, {UnixUser: "dan"}}},
		{Name: "mixed", Match: []Match{{UnixUser: "eve"}, {UnixGroup: "ops"}}},
		{Name: "dev", People: &People{Prefix: "corp:"}, Match: []Match{{UnixGroup: "dev"}}},
	}, Options{Minter: own, Users: withGroups()})
	for _, c := range []struct {
		minter       *Minter
		client, want string
		unknown      bool
	}{
		{other, "robert", "bob", false},
		{other, "dev/corp:ann", "ann", false},
		{other, "job", "", false},
		{own, "shift", "", false},
		{other, "shift", "", true},
		{other, "mixed", "", true},
		{other, "deleted", "", true},
	} {
		token, _ := c.minter.Mint(c.client, 4000, time.Hour)
		if got, err := d.AccountOfToken("Bearer " + token); got != c.want || (err != nil) != c.unknown {
			t.Errorf("a token of %s is %q's: %v", c.client, got, err)
		}
	}
	if got, err := d.AccountOfToken("uid:4000"); got != "" || err != nil {
		t.Errorf("a name is %q's: %v", got, err)
	}
}
