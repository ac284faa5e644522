package identify

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
)

// corp has one person with an entry of their own, and two clients that are many people.
func corp(t *testing.T, s *issuerServer, u *Users) *Directory {
	t.Helper()
	return newDirectory(t, []Client{
		{Name: "alice", Match: []Match{s.match("email", "alice@example.org"), {UID: new(uint32(1001))}}},
		{Name: "sre", People: &People{Claim: "email", Prefix: "corp:"}, Match: []Match{
			s.match("groups", "sre"), {Certificate: &CertificateMatch{Organization: "sre"}}, {UnixGroup: "sre"},
		}},
		{Name: "dev", People: &People{}, Match: []Match{
			s.match("groups", "dev"), {Certificate: &CertificateMatch{Organization: "dev"}}, {UnixGroup: "dev"}, {UID: new(uint32(2004))},
		}},
	}, Options{OIDC: s.newIssuers(t), Now: s.clock.now, Users: u})
}

// sources are what an issuer sends in the place of a list that is too long.
var sources = map[string]any{"src1": map[string]string{"endpoint": "https://graph.example.org/getMemberObjects"}}

func TestPeopleOfAnIssuer(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := corp(t, s, nil)
	ann := func(pairs ...any) func(map[string]any) {
		return func(c map[string]any) {
			c["email"], c["sub"], c["groups"] = "ann@example.org", "7f3a", []string{"dev"}
			for n := 0; n < len(pairs); n += 2 {
				c[pairs[n].(string)] = pairs[n+1]
			}
		}
	}
	for name, c := range map[string]struct {
		change       func(map[string]any)
		want, reason string
	}{
		"by the default claim":                                         {ann(), "dev/7f3a", ""},
		"by a claim, with a prefix":                                    {ann("groups", []string{"sre"}), "sre/corp:ann@example.org", ""},
		"in two groups: the first client counts":                       {ann("groups", []string{"dev", "sre"}), "sre/corp:ann@example.org", ""},
		"with an entry of their own, which counts":                     {ann("email", "alice@example.org", "groups", []string{"sre"}), "alice", ""},
		"an e-mail address that is not verified":                       {ann("groups", []string{"sre"}, "email_verified", false), "", ReasonUnknownClient},
		"no e-mail address":                                            {ann("groups", []string{"sre"}, "email", nil), "", ReasonUnknownClient},
		"an empty one":                                                 {ann("groups", []string{"sre"}, "email", ""), "", ReasonUnknownClient},
		"a list of them":                                               {ann("groups", []string{"sre"}, "email", []string{"ann@example.org"}), "", ReasonUnknownClient},
		"a name of Kubernetes":                                         {ann("sub", "system:admin"), "", ReasonUnknownClient},
		"a name with a slash":                                          {ann("sub", "7f3a/x"), "dev/7f3a/x", ""},
		"a name with a line break":                                     {ann("sub", "7f3a\nx"), "", ReasonUnknownClient},
		"a name that is written from right to left":                    {ann("sub", "ann\u202e"), "", ReasonUnknownClient},
		"a name with a space at its end":                               {ann("sub", "ann "), "", ReasonUnknownClient},
		"a name in other letters is another person":                    {ann("sub", "аnn"), "dev/аnn", ""},
		"a long name":                                                  {ann("sub", strings.Repeat("x", maxPerson+1)), "", ReasonUnknownClient},
		"a name with a character that nobody sees":                     {ann("sub", "7f3a\ufe0f"), "", ReasonUnknownClient},
		"a name that begins like that of another client's people":      {ann("sub", "sre/corp:ann@example.org"), "dev/sre/corp:ann@example.org", ""},
		"groups of 100 kB":                                             {ann("groups", slices.Repeat([]string{"group-name"}, 8000)), "", ReasonInvalidToken},
		"groups that are a string":                                     {ann("groups", "dev"), "dev/7f3a", ""},
		"an e-mail address that would be alice's, and is not verified": {ann("email", "alice@example.org", "email_verified", false), "", ReasonUnknownClient},
		"groups that are left out":                                     {ann("groups", nil, "_claim_names", map[string]string{"groups": "src1"}, "_claim_sources", sources), "", ReasonInvalidToken},
	} {
		t.Run(name, func(t *testing.T) {
			i, err := d.Identify(t.Context(), request(t, bearer(s.token(t, c.change))), remote(), everything())
			if got := reason(t, err); got != c.reason || err == nil && i.Name() != c.want {
				t.Errorf("%s, %v (%s), want %s %s", i.Name(), err, got, c.want, c.reason)
			}
		})
	}
}

func TestGroupsOfAPerson(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := corp(t, s, nil)
	identify := func(change func(map[string]any)) Identity {
		t.Helper()
		i, err := d.Identify(t.Context(), request(t, bearer(s.token(t, change))), remote(), everything())
		if err != nil {
			t.Fatal(err)
		}
		return i
	}
	i := identify(func(c map[string]any) {
		c["email"], c["groups"], c["teams"] = "ann@example.org", []string{"dev", "ops"}, []string{"a"}
	})
	for claim, want := range map[string][]string{"groups": {"dev", "ops"}, "teams": {"a"}, "others": nil} {
		if got, err := i.Groups(d, claim); err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: %q, %v, want %q", claim, got, err, want)
		}
	}
	i = identify(func(c map[string]any) {
		c["email"], c["groups"], c["_claim_names"], c["_claim_sources"] = "ann@example.org", "dev", map[string]string{"teams": "src1"}, sources
	})
	if got, err := i.Groups(d, "teams"); err == nil {
		t.Errorf("%q, although the issuer has left the groups out", got)
	}
}

func TestPeopleWithCertificates(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := corp(t, s, nil)
	for name, c := range map[string]struct {
		common        string
		organizations []string
		want, reason  string
	}{
		"of one organization":    {"ann", []string{"dev"}, "dev/ann", ""},
		"of two":                 {"ann", []string{"x", "dev", "sre"}, "sre/corp:ann", ""},
		"of an unknown one":      {"ann", []string{"x"}, "", ReasonUnknownClient},
		"without a common name":  {"", []string{"dev"}, "", ReasonUnknownClient},
		"with Kubernetes' names": {"system:admin", []string{"dev"}, "", ReasonUnknownClient},
	} {
		t.Run(name, func(t *testing.T) {
			certificate := leaf(c.common, s.clock.now())
			certificate.Subject.Organization = c.organizations
			r := request(t)
			r.TLS = verified(certificate, leaf("CA", s.clock.now()))
			i, err := d.Identify(t.Context(), r, remote(), everything())
			if got := reason(t, err); got != c.reason || err == nil && i.Name() != c.want {
				t.Fatalf("%s, %v (%s), want %s %s", i.Name(), err, got, c.want, c.reason)
			}
			if groups, err := i.Groups(d, ""); c.want != "" && (err != nil || !cmp.Equal(groups, c.organizations)) {
				t.Errorf("groups %q, %v, want the organizations", groups, err)
			}
		})
	}
}

// TestPeopleOfTheSystem follows users whose groups change.
func TestPeopleOfTheSystem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var system atomic.Pointer[map[uint32]member]
		has := func(m map[uint32]member) { system.Store(&m) }
		has(map[uint32]member{
			0: inGroups("root", "dev"), 2001: inGroups("ann", "dev", "users"), 2002: inGroups("ben", "dev", "sre"),
			2003: inGroups("cid", "users"), 2004: inGroups("dan", "users"),
		})
		var lookups atomic.Int32
		u := NewUsers()
		fakeMembers(u, func(_ context.Context, uid uint32) (member, error) {
			lookups.Add(1)
			all := *system.Load()
			if all == nil {
				return member{}, errors.New("no response in time")
			}
			m, known := all[uid]
			if !known {
				return member{}, errors.New("the system knows no user with that ID")
			}
			return m, nil
		})
		people := []Client{
			{Name: "sre", People: &People{Prefix: "corp:"}, Match: []Match{{UnixGroup: "sre"}}},
			{Name: "dev", People: &People{}, Match: []Match{{UnixGroup: "dev"}, {UID: new(uint32(2004))}}},
		}
		d := newDirectory(t, people, Options{Users: u, Minter: randomMinter(nil)})
		want := func(uid uint32, name, why string) (i Identity) {
			t.Helper()
			i, err := d.Identify(t.Context(), request(t), local(uid), everything())
			if got := reason(t, err); got != why || err == nil && i.Name() != name {
				t.Fatalf("uid %d: %s, %v (%s), want %s %s", uid, i.Name(), err, got, name, why)
			}
			return i
		}
		ann := want(2001, "dev/ann", "")
		want(2002, "sre/corp:ben", "")
		want(2003, "", ReasonUnknownClient)
		want(2004, "dev/dan", "")
		want(0, "", ReasonUnknownClient) // whatever its groups are
		want(9999, "", ReasonUIDUnknown)
		if groups, err := ann.Groups(d, ""); err != nil || !cmp.Equal(groups, []string{"dev", "users"}) {
			t.Errorf("groups %q, %v", groups, err)
		}
		token, _ := d.minter.Mint("dev/ann", 2001, time.Hour)
		if i, err := d.Identify(t.Context(), request(t, bearer(token)), local(2001), accept(Bearer)); err != nil || i.Name() != "dev/ann" {
			t.Errorf("by a minted token: %s, %v", i.Name(), err)
		}
		before := lookups.Load()
		want(2001, "dev/ann", "")
		if lookups.Load() != before {
			t.Error("each request looks up the user")
		}

		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var notified atomic.Bool
		var current atomic.Pointer[Directory]
		current.Store(d)
		go u.Follow(ctx, current.Load, func() { notified.Store(true) })
		refresh := func() {
			<-time.After(30 * time.Second)
			if synctest.Wait(); !notified.Swap(false) {
				t.Fatal("the users were not looked up again")
			}
			if next, changes := d.Renewed(u); len(changes) > 0 {
				d = next
				current.Store(d)
			}
		}
		has(map[uint32]member{2001: inGroups("ann", "users"), 2002: inGroups("ben", "dev")})
		refresh()
		if err := d.Review(&ann, time.Now()); err == nil {
			t.Error("ann has left the group, and what she has open goes on")
		}
		want(2001, "", ReasonUnknownClient)
		ben := want(2002, "dev/ben", "")
		has(nil) // the directory service is down
		for range 9 {
			refresh()
			if err := d.Review(&ben, time.Now()); err != nil {
				t.Fatalf("the last answer does not count: %v", err)
			}
		}
		want(2002, "dev/ben", "")
		for range 3 {
			refresh()
		}
		want(2002, "", ReasonUIDUnknown)
		cancel()
		synctest.Wait()
	})
}

// TestARenamedPersonIsAnother: what the old name has open ends, and the evidence shows that it is
// the same person.
func TestARenamedPersonIsAnother(t *testing.T) {
	s := newIssuerServer(t, newClock())
	u := NewUsers()
	name := "ann"
	fakeMembers(u, func(context.Context, uint32) (member, error) { return inGroups(name, "dev"), nil })
	d := corp(t, s, u)
	identify := func(email string) Identity {
		t.Helper()
		token := s.token(t, func(c map[string]any) { c["sub"], c["email"], c["groups"] = "7f3a", email, []string{"sre"} })
		i, err := d.Identify(t.Context(), request(t, bearer(token)), remote(), everything())
		if err != nil {
			t.Fatal(err)
		}
		return i
	}
	before, after := identify("ann@example.org"), identify("ann.b@example.org")
	if before.Name() != "sre/corp:ann@example.org" || after.Name() != "sre/corp:ann.b@example.org" || !slices.Equal(before.CredentialNames(), after.CredentialNames()) {
		t.Errorf("%s is %s now, by %q and %q", before.Name(), after.Name(), before.CredentialNames(), after.CredentialNames())
	}

	process, err := d.Identify(t.Context(), request(t), local(2001), everything())
	if err != nil || process.Name() != "dev/ann" {
		t.Fatalf("%s, %v", process.Name(), err)
	}
	name = "ann-b"
	u.members.refresh(t.Context())
	if err := d.Review(&process, time.Now()); reason(t, err) != ReasonUnknownClient {
		t.Errorf("what the user has open under the old name goes on: %v", err)
	}
	if current, err := d.Identify(t.Context(), request(t), local(2001), everything()); err != nil || current.Name() != "dev/ann-b" {
		t.Errorf("%s, %v, want the new name", current.Name(), err)
	}
}

// TestPeopleWhenTheClockJumps: a token that was verified is good until its expiry, by the clock
// as it is now. One that comes from the future is not.
func TestPeopleWhenTheClockJumps(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := corp(t, s, nil)
	tokens := 0
	token := func() string {
		tokens++
		return s.token(t, func(c map[string]any) {
			c["sub"], c["groups"], c["email"], c["jti"] = "7f3a", []string{"dev"}, "ann@example.org", tokens
			c["nbf"] = c["iat"]
		})
	}
	known := token()
	for _, step := range []struct {
		jump       time.Duration
		known, new string // why the first token, and one that was issued before the jump, is refused
	}{
		{0, "", ""},
		{2 * time.Hour, ReasonExpired, ReasonExpired},
		{-2 * time.Hour, "", ReasonExpired},
		{-24 * time.Hour, "", ReasonExpired},
		{24 * time.Hour, "", ReasonExpired},
	} {
		fresh := token()
		s.clock.advance(step.jump)
		for of, c := range map[string]struct{ token, want string }{"known": {known, step.known}, "new": {fresh, step.new}} {
			i, err := d.Identify(t.Context(), request(t, bearer(c.token)), remote(), everything())
			if got := reason(t, err); got != c.want || err == nil && i.Name() != "dev/7f3a" {
				t.Errorf("after a jump of %v, the %s token is of %s, %v (%s), want %q", step.jump, of, i.Name(), err, got, c.want)
			}
		}
		settle(d.oidc) // a jump may begin a fetch, and new keys make the next step verify the token again
	}
}

// TestWhoCallsBesideManyPeople: a directory service that hangs, and strangers whose users
// have to be looked up, are nothing to others.
func TestWhoCallsBesideManyPeople(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running, most atomic.Int32
		u := NewUsers()
		fakeMembers(u, func(ctx context.Context, _ uint32) (member, error) {
			most.Store(max(most.Load(), running.Add(1)))
			defer running.Add(-1)
			<-ctx.Done()
			return member{}, errors.New("no response in time")
		})
		d := newDirectory(t, []Client{
			{Name: "bot", Match: []Match{{TokenSHA256: sha(bobToken)}}},
			{Name: "dev", People: &People{}, Match: []Match{{UnixGroup: "dev"}}},
		}, Options{Users: u})
		var refused atomic.Int32
		for uid := range uint32(maxUnknownUsers + 10) {
			go func() {
				if _, err := d.Identify(t.Context(), request(t), local(100_000+uid), everything()); err != nil {
					refused.Add(1)
				}
			}()
		}
		synctest.Wait()
		if n := most.Load(); n != maxParallelLookups {
			t.Errorf("%d lookups at once, want %d", n, maxParallelLookups)
		}
		if n := refused.Load(); n != 10 {
			t.Errorf("%d were refused at once, want those beyond the limit", n)
		}
		start := time.Now()
		if i, err := d.Identify(t.Context(), request(t, bearer(bobToken)), local(3001), everything()); err != nil || i.Name() != "bot" || time.Since(start) > 0 {
			t.Errorf("a token: %s, %v after %v", i.Name(), err, time.Since(start))
		}
		time.Sleep(time.Minute) // all lookups have ended
	})
}

// TestAMintedTokenOutlastsAPause, in which its user is forgotten.
func TestAMintedTokenOutlastsAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := NewUsers()
		fakeMembers(u, func(context.Context, uint32) (member, error) { return inGroups("ann", "dev"), nil })
		d := newDirectory(t, []Client{{Name: "dev", People: &People{}, Match: []Match{{UnixGroup: "dev"}}}}, Options{Users: u, Minter: randomMinter(nil)})
		ctx, cancel := context.WithCancel(t.Context())
		go u.Follow(ctx, func() *Directory { return d }, func() {})
		token, _ := d.minter.Mint("dev/ann", 2001, 10*time.Minute)
		for range 2 {
			if _, err := d.Identify(t.Context(), request(t, bearer(token)), local(2001), accept(Bearer)); err != nil {
				t.Error(err)
			}
			time.Sleep(6 * time.Minute)
		}
		cancel()
		synctest.Wait()
	})
}

// TestADisputedUIDIsNobody, although its user is in a group.
func TestADisputedUIDIsNobody(t *testing.T) {
	ids := map[string]uint32{"alice": 1001, "bob": 1002}
	u := NewUsers()
	u.users.find = func(_ context.Context, name string) (account, error) { return account{id: ids[name], name: name}, nil }
	fakeMembers(u, func(context.Context, uint32) (member, error) { return inGroups("alice", "dev"), nil })
	u.Refresh(t.Context(), []string{"alice", "bob"})
	d := newDirectory(t, []Client{
		{Name: "alice", Match: []Match{{UnixUser: "alice"}}}, {Name: "bob", Match: []Match{{UnixUser: "bob"}}},
		{Name: "dev", People: &People{}, Match: []Match{{UnixGroup: "dev"}}},
	}, Options{Users: u, LookupUser: u.Lookup})
	ids["bob"] = 1001
	u.Refresh(t.Context(), []string{"alice", "bob"})
	d, _ = d.Renewed(u)
	if i, err := d.Identify(t.Context(), request(t), local(1001), everything()); err == nil {
		t.Errorf("the uid of both is %s", i.Name())
	}
}

func TestNamesAreThoseOfEachClient(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := corp(t, s, nil)
	token := s.token(t, func(c map[string]any) {
		c["email"], c["sub"], c["groups"] = "ann@example.org", "7f3a", []string{"dev", "sre"}
	})
	i, err := d.Identify(t.Context(), request(t, bearer(token)), remote(), everything())
	if err != nil {
		t.Fatal(err)
	}
	got := i.Names(d)
	slices.Sort(got)
	if diff := cmp.Diff([]string{"dev/7f3a", "sre/corp:ann@example.org"}, got); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestUserMemberAsksTheSystem(t *testing.T) {
	for _, path := range []string{os.Getenv("PATH"), t.TempDir()} { // with id and getent, and without
		t.Setenv("PATH", path)
		m, err := userMember(t.Context(), 0, member{})
		if err == nil {
			m, err = withGroupNames(t.Context(), m, member{})
		}
		if err != nil || m.name != "root" || !slices.Contains(m.gids, 0) || !slices.Contains(m.groups, "root") {
			t.Errorf("%+v, %v, want root in the group root", m, err)
		}
		if m, err := userMember(t.Context(), 3999999999, member{}); err == nil {
			t.Errorf("an unknown user is %+v", m)
		}
	}
}

func TestPeopleHaveOneIssuer(t *testing.T) {
	clock := newClock()
	company, partner := newIssuerServer(t, clock), newIssuerServer(t, clock)
	_, err := NewDirectory([]Client{{Name: "dev", People: &People{}, Match: []Match{company.match("groups", "dev"), partner.match("groups", "dev")}}},
		Options{Now: clock.now, OIDC: company.newIssuers(t)})
	if err == nil || !strings.Contains(err.Error(), "another prefix") {
		t.Errorf("%v: the partner's ann would be the company's", err)
	}
}

func TestProblemsOfPeople(t *testing.T) {
	of := func(p People, m ...Match) []Client { return []Client{{Name: "dev", People: &p, Match: m}} }
	for name, c := range map[string]struct {
		clients     []Client
		path, about string
	}{
		"a token, which names nobody": {of(People{}, Match{TokenSHA256: sha("x")}), "clients[0].match[0].tokenSHA256", "which of the client's people"},
		"a claim that is a list":      {of(People{Claim: "groups"}), "clients[0].people.claim", "email"},
		"Kubernetes' prefix":          {of(People{Prefix: "system:"}), "clients[0].people.prefix", "corp:"},
		"a prefix with a line break":  {of(People{Prefix: "a\n"}), "clients[0].people.prefix", "corp:"},
		"a long name of the client":   {[]Client{{Name: strings.Repeat("x", 64), People: &People{}}}, "clients[0].people", "63"},
		"two kinds of certificate":    {of(People{}, Match{Certificate: &CertificateMatch{"a", "b"}}), "clients[0].match[0].certificate", "both"},
		"a group of two clients":      {append(of(People{}, Match{UnixGroup: "dev"}), Client{Name: "x", Match: []Match{{UnixGroup: "dev"}}}), "clients[1].match[0].unixGroup", `"dev"`},
		"an organization of two":      {append(of(People{}, Match{Certificate: &CertificateMatch{Organization: "o"}}), Client{Name: "x", Match: []Match{{Certificate: &CertificateMatch{Organization: "o"}}}}), "clients[1].match[0].certificate.organization", `"o"`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := NewDirectory(c.clients, Options{LookupUser: users})
			problem, ok := errors.AsType[*MatchError](err)
			if !ok || problem.Path() != c.path || !strings.Contains(problem.Error(), c.about) {
				t.Errorf("%v, want one of %s about %s", err, c.path, c.about)
			}
		})
	}
}
