//go:build slow

package enforce_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestWhichNamesAReloadRevokes(t *testing.T) {
	fakeAccounts(t)
	token := testdaemon.TokenMatch("leaked")
	expiring := token
	expiring.Expires = time.Now().Add(time.Hour)
	dev, ops := byOrganization("dev"), byOrganization("ops")
	corp, partner := byClaim("https://corp.test", "groups", "dev"), byClaim("https://partner.test", "groups", "dev")
	respelled := clients(single("job", identify.Match{OIDC: &identify.OIDCMatch{Issuer: "corp", Claims: &identify.ClaimValues{"groups": "dev"}}}))
	respelled.Issuers = []identify.IssuerConfig{{Name: "corp", URL: "https://corp.test", Audience: "kuberelay"}}
	byEmail := people("dev", "b-", corp)
	byEmail.People.Claim = "email"
	for name, c := range map[string]struct {
		before, next   config.Configuration
		revoked, added string
	}{
		"a new name and expiry":         {clients(single("ci", token)), clients(single("job", expiring)), "ci", "job"},
		"another account with the uid":  {clients(single("ci", byUID("kr-ann"))), clients(single("job", byUser("kr-ann"))), "ci", ""},
		"an issuer now given by name":   {clients(single("ci", corp)), respelled, "ci", "job"},
		"the same claim elsewhere":      {clients(single("ci", corp)), clients(single("job", partner)), "ci", ""},
		"the old name is used again":    {clients(single("ci", token)), clients(single("ci", dev), single("job", token)), "ci", "job"},
		"one match is split off":        {clients(single("ci", token, dev)), clients(single("ci", token), single("job", dev)), "ci", ""},
		"a prefix is removed":           {clients(people("dev", "a:", dev)), clients(people("dev", "", dev)), "dev/a:ann", "dev/ann"},
		"a prefix and the match change": {clients(people("dev", "a-", dev)), clients(people("dev", "b-", ops)), "dev/a-ann", "dev/b-ann"},
		"a prefix and the name change":  {clients(people("dev", "a-", dev)), clients(people("eng", "b-", dev)), "dev/a-ann", "eng/b-ann"},
		"only her client's name":        {clients(people("dev", "a-", dev)), clients(people("eng", "a-", dev)), "dev/a-ann", ""},
		"a prefix after a rename":       {clients(people("eng", "a-", dev)), clients(people("eng", "b-", dev)), "dev/a-ann", "eng/b-ann"},
		"a peer has reloaded first":     {clients(people("dev", "", dev)), clients(people("dev", "a-", dev)), "dev/ann dev/a-ann", ""},
		"her name begins like a prefix": {clients(people("dev", "", dev)), clients(people("dev", "a", dev)), "dev/ann", "dev/aann"},
		"a prefix and the claim change": {clients(people("dev", "a-", corp)), clients(byEmail), "dev/a-ann", ""},
		"her client loses its people":   {clients(people("dev", "a-", dev)), clients(single("eng", dev)), "dev/a-ann", ""},
		"her client is deleted":         {clients(people("dev", "a-", dev), people("ops", "b-", ops)), clients(people("ops", "b-", ops)), "dev/a-ann", ""},
		"the client stays, and its match joins a renamed one": {
			clients(single("ci", token), single("ops", ops)), clients(single("ci", dev), single("sre", ops, token)), "ci", "",
		},
		"the group stays, and its match joins a wider one": {
			clients(people("dev", "", dev)), clients(people("dev", "", corp), people("all", "", dev, ops)), "dev", "",
		},
		"all groups get one new prefix": {
			clients(people("ops", "a-", ops), people("dev", "a-", dev)), clients(people("ops", "b-", ops), people("dev", "b-", dev)), "dev/a-ann", "dev/b-ann",
		},
		"another group's prefix": {
			clients(people("dev", "a-", dev), people("ops", "a-", ops)), clients(people("dev", "a-", dev), people("ops", "b-", ops)), "dev/a-ann", "",
		},
		"the prefix of her other credential": {
			clients(people("dev", "a-", dev), people("sso", "a-", corp)), clients(people("dev", "a-", dev), people("sso", "b-", corp)), "dev/a-ann", "sso/b-ann",
		},
		"the prefix of a namesake at another issuer": {
			clients(people("dev", "", corp), people("guests", "", partner)), clients(people("dev", "", corp), people("guests", "b-", partner)), "dev/ann", "",
		},
		"the last Unix user moves to another group": {
			clients(people("dev", "a-", dev, byUser("kr-ann")), people("ops", "b-", ops)),
			clients(people("dev", "a-", dev), people("ops", "b-", ops, byUser("kr-ann"))), "dev/a-kr-ann dev/a-kr-ben", "ops/b-kr-ann",
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := startHost(t, c.before)
			for name := range strings.FieldsSeq(c.revoked) {
				h.revoke(name, time.Time{})
			}
			h.reload(c.next)
			if want := slices.Sorted(strings.FieldsSeq(c.revoked + " " + c.added)); !slices.Equal(h.revoked(), want) {
				t.Fatalf("revoked are %q, want %q", h.revoked(), want)
			}
			if err := h.o.Store.Unrevoke(c.added); err != nil {
				t.Fatal(err)
			}
			h.reload(c.next)
			if want := slices.Sorted(strings.FieldsSeq(c.revoked)); !slices.Equal(h.revoked(), want) {
				t.Errorf("after a lift and another reload, revoked are %q, want %q", h.revoked(), want)
			}
		})
	}
}

func TestMergedClientsStayRevokedUntilTheLatestEnd(t *testing.T) {
	soon := time.Now().Add(time.Hour)
	for _, ends := range [][2]time.Time{{soon, {}}, {{}, soon}} {
		h := startHost(t, clients(single("a", byCommonName("a")), single("b", byCommonName("b"))))
		h.revoke("a", ends[0])
		h.revoke("b", ends[1])
		h.reload(clients(single("both", byCommonName("a"), byCommonName("b"))))
		if until, revoked := h.o.Store.RevokedUntil("both"); !revoked || !until.IsZero() {
			t.Errorf("revoked: %t, until %v, want without an end", revoked, until)
		}
	}
}
