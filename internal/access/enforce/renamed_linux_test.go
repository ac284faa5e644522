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

func TestWhomARevocationRefusesAfterAnEdit(t *testing.T) {
	fakeAccounts(t)
	corpIssuer, partnerIssuer, of := withIssuers(t)
	token, other := testdaemon.TokenMatch("leaked"), testdaemon.TokenMatch("other")
	expiring := token
	expiring.Expires = time.Now().Add(time.Hour)
	dev, ops := byOrganization("dev"), byOrganization("ops")
	corp, partner := byClaim("corp", "groups", "dev"), byClaim("partner", "groups", "dev")
	respelled := identify.Match{OIDC: &identify.OIDCMatch{Issuer: "corp", Claims: &identify.ClaimValues{"groups": "dev"}}}
	subject := byClaim("corp", "sub", "ann")
	otherAudience := identify.Match{OIDC: &identify.OIDCMatch{Issuer: "corp", Audience: "reports", Value: "ann"}}
	byEmail := people("dev", "b-", corp)
	byEmail.People.Claim = "email"
	callers := map[string]credential{
		"token": bearer("leaked", ""), "other-token": bearer("other", ""),
		"ann": certificate("ann", "dev"), "ben": certificate("ben", "dev"), "ann-ops": certificate("ann", "ops"), "ben-ops": certificate("ben", "ops"),
		"ann-sso": login(corpIssuer, "ann", "dev"), "ben-sso": login(corpIssuer, "ben", "dev"), "namesake": login(partnerIssuer, "ann", "dev"),
		"ann-unix": process("kr-ann", ""), "ben-unix": process("kr-ben", ""),
	}
	for name, c := range map[string]struct {
		before, next             config.Configuration
		revoked, refused, served string
		needsReload              bool // no record has the credential
	}{
		"a new name and expiry":        {of(single("ci", token)), of(single("job", expiring)), "ci", "token", "", false},
		"a token is split off":         {of(single("ci", token, other)), of(single("ci", token), single("job", other)), "ci", "token other-token", "", false},
		"a group is split off":         {of(single("ci", token, dev)), of(single("ci", token), single("job", dev)), "ci", "token", "ann", false},
		"the old name is used again":   {of(single("ci", token)), of(single("ci", dev), single("job", token)), "ci", "token ann", "", false},
		"the same for a group":         {of(single("ci", dev)), of(single("ci", token), single("job", dev)), "ci", "token ann", "", true},
		"a group's match is respelled": {of(single("ci", corp)), of(single("job", respelled)), "ci", "ann-sso", "", true},
		"a renamed client with people": {of(people("dev", "", dev)), of(people("eng", "", dev)), "dev", "ann ben", "", true},
		"the same claim elsewhere":     {of(single("ci", corp)), of(single("job", partner)), "ci", "", "namesake", false},
		"another account with the uid": {of(single("ci", byUID("kr-ann"))), of(single("job", byUser("kr-ann"))), "ci", "", "ann-unix", false},
		"her own client is deleted": {
			of(single("own", byCommonName("ann"), byUser("kr-ann"), subject)), of(people("dev", "", dev, corp, byGroup("kr-ann"))),
			"own", "ann ann-unix ann-sso", "ben ben-sso", false,
		},
		"it had another audience": {of(single("own", otherAudience)), of(people("dev", "", corp)), "own", "", "ann-sso", false},
		"the match joins a renamed client": {
			of(single("ci", token), single("ops", ops)), of(single("ci", dev), single("sre", ops, token)), "ci", "token", "ben-ops", false,
		},
		"a group's match joins a wider one": {
			of(people("dev", "", dev)), of(people("dev", "", corp), people("all", "", dev, ops)), "dev", "ann-sso", "ann ben-ops", false,
		},

		"a prefix is removed":           {of(people("dev", "a:", dev)), of(people("dev", "", dev)), "dev/a:ann", "ann", "ben", false},
		"a prefix and the match change": {of(people("dev", "a-", dev)), of(people("dev", "b-", ops)), "dev/a-ann", "ann-ops", "ben-ops", false},
		"a prefix and the name change":  {of(people("dev", "a-", dev)), of(people("eng", "b-", dev)), "dev/a-ann", "ann", "ben", false},
		"a prefix after a rename":       {of(people("eng", "a-", dev)), of(people("eng", "b-", dev)), "dev/a-ann", "ann", "ben", false},
		"her name begins like a prefix": {of(people("dev", "", dev)), of(people("dev", "a", dev)), "dev/ann", "ann", "ben", false},
		"a prefix and the claim change": {of(people("dev", "a-", corp)), of(byEmail), "dev/a-ann", "ann-sso", "ben-sso", false},
		"a prefix and a further source": {of(people("dev", "a-", dev)), of(people("dev", "b-", dev, corp)), "dev/a-ann", "ann ann-sso", "ben-sso", false},
		"her client loses its people":   {of(people("dev", "a-", dev)), of(single("eng", dev)), "dev/a-ann", "ann", "ben", false},
		"her client is deleted": {
			of(people("dev", "a-", dev), people("ops", "b-", ops)), of(people("ops", "b-", ops)), "dev/a-ann", "ann-ops", "ben-ops", false,
		},
		"the prefix of her other credential": {
			of(people("dev", "a-", dev), people("sso", "a-", corp)), of(people("dev", "a-", dev), people("sso", "b-", corp)),
			"dev/a-ann", "ann ann-sso", "ben-sso", false,
		},
		"the prefix of a namesake at another issuer": {
			of(people("dev", "", corp), people("guests", "", partner)), of(people("dev", "", corp), people("guests", "b-", partner)),
			"dev/ann", "ann-sso", "namesake", false,
		},
		"a Unix user moves to another group": {
			of(people("dev", "a-", dev, byUser("kr-ann"), byUser("kr-ben")), people("ops", "b-", ops)),
			of(people("dev", "a-", dev), people("ops", "b-", ops, byUser("kr-ann"), byUser("kr-ben"))), "dev/a-kr-ann", "ann-unix", "ben-unix", false,
		},
	} {
		for _, how := range []string{"reload", "restart", "reload after an upgrade"} {
			if how == "restart" && c.needsReload {
				continue
			}
			t.Run(name+"/"+how, func(t *testing.T) {
				h := startHost(t, c.before)
				if how == "reload after an upgrade" {
					h.upgrade(c.before, c.revoked)
				} else {
					h.revoke(c.revoked, time.Time{})
				}
				if how == "restart" {
					h.restart(c.next)
				} else {
					h.reload(c.next)
				}
				for caller := range strings.FieldsSeq(c.refused + " " + c.served) {
					if want := slices.Contains(strings.Fields(c.served), caller); h.serves(callers[caller]) != want {
						t.Errorf("%s is served: %t; the records are %q", caller, !want, h.o.Access.Load().Revoked.Records)
					}
				}
				for _, name := range h.revoked() {
					if err := h.o.Store.Unrevoke(name); err != nil {
						t.Fatal(err)
					}
				}
				h.reload(c.next)
				for caller := range strings.FieldsSeq(c.refused) {
					if !h.serves(callers[caller]) {
						t.Errorf("%s is refused after the lift", caller)
					}
				}
			})
		}
	}
}

func TestUndoingAnEditLetsANamesakeBackIn(t *testing.T) {
	corpIssuer, partnerIssuer, of := withIssuers(t)
	corp, partner := byClaim("corp", "groups", "dev"), byClaim("partner", "groups", "dev")
	guests := people("guests", "g-", byClaim("partner", "groups", "guests"))
	h := startHost(t, of(people("dev", "a-", corp), guests))
	h.revoke("dev/a-ann", time.Time{})
	h.reload(of(people("dev", "b-", partner), guests))
	if h.serves(login(partnerIssuer, "ann", "dev")) {
		t.Error("she is served at her client's new issuer")
	}
	h.reload(of(people("dev", "a-", corp), guests))
	if h.serves(login(corpIssuer, "ann", "dev")) || !h.serves(login(partnerIssuer, "ann", "guests")) {
		t.Errorf("the records are %q", h.o.Access.Load().Revoked.Records)
	}
}

func TestARevokedPersonIsRefusedAtTheNewIssuerOfTheirRenamedClient(t *testing.T) {
	corpIssuer, partnerIssuer, of := withIssuers(t)
	corp, partner := byClaim("corp", "groups", "dev"), byClaim("partner", "groups", "dev")
	h := startHost(t, of(people("dev", "a-", corp)))
	h.revoke("dev/a-ann", time.Time{})
	h.reload(of(people("eng", "a-", corp), people("dev", "p-", partner)))
	if h.serves(login(corpIssuer, "ann", "dev")) || !h.serves(login(partnerIssuer, "ann", "dev")) {
		t.Errorf("after another client has taken the old name, the records are %q", h.o.Access.Load().Revoked.Records)
	}
	h.reload(of(people("eng", "a-", corp), people("guests", "p-", partner)))
	if !h.serves(login(partnerIssuer, "ann", "dev")) {
		t.Errorf("after that client has been renamed too, the records are %q", h.o.Access.Load().Revoked.Records)
	}
	h.reload(of(people("staff", "b-", corp)))
	h.restart(of(people("staff", "c-", partner)))
	if h.serves(login(partnerIssuer, "ann", "dev")) || !h.serves(login(partnerIssuer, "ben", "dev")) {
		t.Errorf("after the change of the issuer, the records are %q", h.o.Access.Load().Revoked.Records)
	}
}

func TestARepeatedRevocationRecordsAPersonInANewSource(t *testing.T) {
	issuer, _, of := withIssuers(t)
	dev := people("dev", "a-", byOrganization("dev"))
	corp := byClaim("corp", "groups", "dev")
	h := startHost(t, of(dev))
	h.revoke("dev/a-ann", time.Time{})
	h.restart(of(dev, people("sso", "a-", corp)))
	h.revoke("dev/a-ann", time.Time{})
	h.restart(of(dev, people("sso", "b-", corp)))
	if h.serves(login(issuer, "ann", "dev")) || !h.serves(login(issuer, "ben", "dev")) {
		t.Errorf("the records are %q", h.o.Access.Load().Revoked.Records)
	}
}

func TestOnlyARepeatedRevocationAddsToTheRecordOfAClient(t *testing.T) {
	first, second := testdaemon.TokenMatch("first"), testdaemon.TokenMatch("second")
	for _, repeated := range []bool{false, true} {
		h := startHost(t, clients(single("ci", first)))
		h.revoke("ci", time.Time{})
		h.restart(clients(single("ci", second)))
		if repeated {
			h.revoke("ci", time.Time{})
		}
		h.restart(clients(single("one", first), single("two", second)))
		if h.serves(bearer("first", "")) || h.serves(bearer("second", "")) == repeated {
			t.Errorf("repeated: %t; the records are %q", repeated, h.o.Access.Load().Revoked.Records)
		}
		if got := h.o.Access.Load().RevocationOf("one", time.Now()); got != "ci" {
			t.Errorf("the status has %q as the revocation of the renamed client", got)
		}
	}
}

func TestAClientThatIsRevokedAfterItsRemovalHasItsRecord(t *testing.T) {
	group := people("dev", "", byOrganization("dev"))
	h := startHost(t, clients(single("bob", byCommonName("bob@example.org")), group))
	h.reload(clients(group))
	h.revoke("bob", time.Time{})
	if h.serves(certificate("bob@example.org", "dev")) {
		t.Errorf("he is served through the group; the records are %q", h.o.Access.Load().Revoked.Records)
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
