package enforce_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// want checks which of the callers are served.
func (h *host) want(when string, callers []credential, served ...bool) {
	h.t.Helper()
	var got []bool
	for _, c := range callers {
		got = append(got, h.serves(c))
	}
	if !slices.Equal(got, served) {
		h.t.Errorf("%s, served are %v, want %v; the records are %q", when, got, served, h.o.Access.Load().Revoked.Records)
	}
}

// namedBy returns a host whose group dev names its people by a claim, and a func that logs one of them in.
func namedBy(t *testing.T, claim string, more ...config.Client) (*host, config.Configuration, func(subject, name string) credential) {
	issuer, _, configure := withIssuers(t)
	dev := people("dev", "", byClaim("corp", "groups", "dev"))
	dev.People.Claim = claim
	cfg := configure(append(more, dev)...)
	for i := range cfg.Issuers {
		cfg.Issuers[i].ManagedClaims = []string{claim}
	}
	return startHost(t, cfg), cfg, func(subject, name string) credential {
		claims := map[string]any{"sub": subject, "aud": fakeissuer.ClientID, "groups": []string{"dev"}}
		claims[claim] = name
		return bearer(issuer.IDToken(claims), "")
	}
}

func TestLetterCaseMattersOnlyOutsideAddresses(t *testing.T) {
	for claim, ignored := range map[string]bool{"email": true, "preferred_username": true, "upn": true, "sub": false, "actor": false} {
		h, _, login := namedBy(t, claim)
		h.revoke("dev/ann.Lee@example.org", time.Time{})
		h.want(claim, []credential{login("1", "Ann.lee@example.org"), login("2", "ben@example.org")}, !ignored, true)
	}
}

func TestARevocationFollowsAChangeOfAddress(t *testing.T) {
	own := single("ann", byClaim("corp", "email", "Ann@example.org"))
	for revoked, more := range map[string][]config.Client{"dev/ann@example.org": nil, "ann": {own}} {
		h, cfg, login := namedBy(t, "email", more...)
		h.want("at first", []credential{login("1", "Ann@example.org")}, true)
		h.revoke(revoked, time.Time{})
		h.restart(cfg)
		later := []credential{login("1", "lee@example.org"), login("2", "ben@example.org")}
		h.want("while "+revoked+" is revoked", later, false, true)
		h.lift(revoked)
		h.want("after the lift", later, true, true)
	}
}

func TestARevokedAddressRecordsNoOtherSubject(t *testing.T) {
	h, _, login := namedBy(t, "email")
	amy := login("1", "amy@example.org")
	h.want("at first", []credential{login("1", "ann@example.org"), amy}, true, true)
	h.revoke("dev/ann@example.org", time.Time{})
	h.want("with the revoked address", []credential{login("2", "ann@example.org")}, false)
	h.revoke("dev/ann@example.org", time.Time{})
	h.want("with other addresses", []credential{amy, login("2", "newcomer@example.org")}, true, true)
	if got := h.Effect(decision.Target{Client: "dev/ann@example.org"}).Similar; got != "dev/amy@example.org" {
		t.Errorf("the operator is told of %q", got)
	}

	h, _, job := namedBy(t, "actor")
	h.want("at first", []credential{job("repo", "cid")}, true)
	h.revoke("dev/cid", time.Time{})
	h.want("with a shared subject", []credential{job("repo", "dan")}, true)
}

func TestARevokedUIDStandsForItsAccount(t *testing.T) {
	fakeAccounts(t)
	callers := []credential{process("kr-ann", ""), process("kr-ben", "")}
	byNames := clients(single("ann", byUser("kr-ann")), single("ben", byUser("kr-ben")))
	for what, c := range map[string]struct {
		cfg     config.Configuration
		account string // on the host that has revoked Ben's number
		served  []bool
		other   string // refused besides that account
	}{
		"their own clients":      {byNames, "kr-ann", []bool{false, true}, ""},
		"a group's people":       {clients(people("dev", "", byGroup("kr-ann"), byGroup("kr-ben"))), "kr-ann", []bool{false, true}, ""},
		"one shared client":      {clients(single("dev", byGroup("kr-ann"), byGroup("kr-ben"))), "kr-ann", []bool{false, true}, ""},
		"a client of the number": {clients(single("ann", byUser("kr-ann")), single("job", byUID("kr-ben"))), "kr-ann", []bool{false, false}, "kr-ben"},
		"no such account here":   {byNames, "kr-eve", []bool{true, false}, "kr-ben"},
		"an unknown account":     {byNames, "", []bool{true, false}, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := startHost(t, c.cfg)
			h.decide(func() error { return h.Revoke("uid:42002", enforce.Owner{UnixUser: c.account}, time.Time{}, "") })
			h.want("with "+what, callers, c.served...)
			if got := h.Effect(decision.Target{Client: "uid:42002"}).OtherAccount; got != c.other {
				t.Errorf("with %s, the operator is told of %q, want %q", what, got, c.other)
			}
		})
	}
}

func TestARevokedUIDFollowsARenamedAccount(t *testing.T) {
	outage := fakeAccounts(t)
	synctest.Test(t, func(t *testing.T) {
		cfg := clients(people("dev", "", byGroup("kr-ann"), byGroup("kr-ben")))
		h := startHost(t, cfg)
		h.decide(func() error { return h.Revoke("uid:42002", enforce.Owner{UnixUser: "kr-ann"}, time.Time{}, "") })
		renameAccount(t, outage, "kr-ann", "kr-lee")
		h.restart(clients(people("dev", "", byGroup("kr-lee"), byGroup("kr-ben"))))
		h.want("after the rename", []credential{process("kr-ann", ""), process("kr-ben", "")}, false, true)
	})
}

func TestARevokedUsersOwnClientStaysRefusedInADirectoryOutage(t *testing.T) {
	outage := fakeAccounts(t)
	synctest.Test(t, func(t *testing.T) {
		dev, container := people("dev", "", byGroup("kr-ann")), single("container", byUID("kr-ben"))
		h := startHost(t, clients(single("own", byUID("kr-ann")), container, dev))
		h.revoke("dev/kr-ann", time.Time{})
		if n := h.o.Store.Snapshot().Unshared("dev/kr-ann"); n != 0 {
			t.Errorf("%d entries count as too long for gossip", n)
		}
		if err := os.WriteFile(outage, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		callers := []credential{process("kr-ann", ""), process("kr-ben", "")}
		h.restart(clients(single("own", byUID("kr-ann")), container, dev))
		h.want("in the outage", callers, false, true)
		if shared := h.o.Store.RecordOf("dev/kr-ann"); strings.Contains(string(shared), "uid:") {
			t.Errorf("the peers, whose uids may differ, get %q", shared)
		}
	})
}

func TestRenamingAClientFreesTheUIDOfARevokedUser(t *testing.T) {
	outage := fakeAccounts(t)
	synctest.Test(t, func(t *testing.T) {
		h := startHost(t, clients(single("own", byUID("kr-ann")), people("dev", "", byGroup("kr-ann"))))
		h.revoke("dev/kr-ann", time.Time{})
		next := clients(single("successor", byUID("kr-ann")), people("dev", "", byGroup("kr-ben")))
		h.reload(next)
		h.want("while she has the uid", []credential{process("kr-ann", "")}, false)
		renameAccount(t, outage, "kr-ann", "kr-carl")
		h.restart(next)
		h.want("once it is somebody else's", []credential{process("kr-ann", "")}, true)
	})
}

func TestTheSubjectIsTheLastThatALongRecordLoses(t *testing.T) {
	h, _, login := namedBy(t, "preferred_username")
	h.want("at first", []credential{login("1", "Ann@example.org")}, true)
	h.revoke("dev/ann@example.org", time.Time{})
	words := h.o.Store.RecordOf("dev/ann@example.org").Words()
	if !strings.HasPrefix(words[0], "subject:") || !strings.HasSuffix(words[len(words)-1], "=Ann@example.org") {
		t.Errorf("the record is %q", words)
	}
}

func TestARevokedGroupThatARestartRenames(t *testing.T) {
	group := func(name string, organizations ...string) config.Configuration {
		var matches []identify.Match
		for _, o := range organizations {
			matches = append(matches, byOrganization(o))
		}
		return clients(people(name, "", matches...))
	}
	member := []credential{certificate("ann", "acme")}
	revoked := func() *host {
		h := startHost(t, group("vendors", "acme", "initech"))
		h.revoke("vendors", time.Time{})
		return h
	}

	h := revoked()
	if got := h.o.Store.RecordOf("vendors"); got != "complete match:499164c4298a match:395b3bc9310b match:people" { // state files have these hashes
		t.Errorf("the record is %q", got)
	}
	h.restart(group("suppliers", "acme"))
	h.want("under the new name", member, false)
	h.restart(group("suppliers", "acme", "globex"))
	h.restart(group("partners", "acme", "globex"))
	h.want("after further edits", member, false)
	h.revoke("partners", time.Now().Add(time.Hour))
	h.lift("partners")
	h.want("after a shorter revocation of the new name", member, false)
	if got := h.revoked(); !slices.Equal(got, []string{"vendors"}) {
		t.Errorf("revoked are %q", got)
	}
	h.lift("vendors")
	h.want("after the lift", member, true)

	h = revoked()
	h.restart(group("staff", "acme", "staff"))
	h.want("in a client that has others too", []credential{certificate("ben", "staff")}, true)

	record := revoked().o.Store.RecordOf("vendors")
	h = startHost(t, clients())
	h.decide(func() error { return h.o.Store.RevokeAll([]decision.Revocation{{Client: "vendors", Covers: record}}) })
	h.restart(group("suppliers", "acme"))
	h.want("on a host that has never had the old name", member, false)

	h = startHost(t, clients(single("shared", byOrganization("acme"))))
	h.revoke("shared", time.Time{})
	h.restart(group("team", "acme"))
	h.want("after one shared user has become people", member, true)

	h = revoked()
	h.restart(clients())
	h.restart(group("vendors-again", "acme"))
	h.want("after it was deleted and added again", member, true)

	h = revoked()
	h.reload(group("suppliers", "acme"))
	h.lift("suppliers")
	h.restart(group("suppliers", "acme"))
	h.want("after the lift of the name that a reload has revoked", member, true)
}

func TestOnlyARevokedGroupIsRefusedInAClientThatHasOthersToo(t *testing.T) {
	fakeAccounts(t)
	issuer, _, of := withIssuers(t)
	idToken := func(user, group string) credential { return login(issuer, user, group) }
	for name, kind := range map[string]struct {
		match      func(name string) identify.Match
		credential func(user, group string) credential
	}{
		"organization": {byOrganization, certificate},
		"commonName":   {byCommonName, certificate},
		"unixGroup":    {byGroup, process},
		"unixUser":     {byUser, process},
		"uid":          {byUID, process},
		"groups":       {func(group string) identify.Match { return byClaim("corp", "groups", group) }, idToken},
	} {
		t.Run(name, func(t *testing.T) {
			revoked, other := kind.match("kr-ann"), kind.match("kr-ben")
			member, bystander := []credential{kind.credential("kr-ann", "kr-ann")}, []credential{kind.credential("kr-ben", "kr-ben")}
			next := of(people("staff", "", other, revoked))

			h := startHost(t, of(people("vendors", "", revoked)))
			h.revoke("vendors", time.Time{})
			for range 2 {
				h.restart(next)
				h.want("after a rename that adds a match", member, false)
				h.want("by the added match", bystander, true)
			}
			h.lift("vendors")
			h.want("after the lift", member, true)

			h = startHost(t, of(people("vendors", "", revoked), people("staff", "", other)))
			h.revoke("vendors", time.Time{})
			h.reload(next)
			h.want("after a move into another client", member, false)
			h.want("in that client", bystander, true)
		})
	}
}
