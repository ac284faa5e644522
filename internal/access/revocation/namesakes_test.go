package revocation

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

func group(name, issuer string) config.Client {
	return atIssuer(name, issuer, "{person}", &identify.People{Claim: "preferred_username"})
}

func (s *Service) revokedNames() string {
	return strings.Join(slices.Sorted(maps.Keys(s.o.Access.Load().Revoked.Until)), ", ")
}

func TestWhomTheNameOfAClientRevokes(t *testing.T) {
	own, data := atIssuer("ann", "corp", "ann", nil), group("data", "corp")
	for name, c := range map[string]struct {
		clients         []config.Client
		also, namesakes string
	}{
		"it impersonates its name":       {[]config.Client{own, data}, "data/ann", ""},
		"one name covers two groups":     {[]config.Client{own, data, group("sre", "corp")}, "data/ann", ""},
		"the user exists at two issuers": {[]config.Client{own, data, group("lab", "lab")}, "data/ann, lab/ann", ""},
		"a program impersonates it too":  {[]config.Client{own, data, atIssuer("ci", "corp", "ann", nil)}, "data/ann", "ci"},
		"it has its own credential":      {[]config.Client{atIssuer("ann", "corp", "", nil), data, group("lab", "lab")}, "", "data/ann\nlab/ann"},
		"it impersonates another user":   {[]config.Client{atIssuer("ann", "corp", "bot", nil), data}, "", ""},
		"it has people":                  {[]config.Client{group("ann", "corp"), data, atIssuer("ci", "corp", "ann", nil)}, "", "ci"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, c.clients...)
			done, err := s.Order(t.Context(), admin.RevokeOrder{Client: "ann"})
			if err != nil || done.Client != "ann" || done.Also != c.also || strings.Join(done.Namesakes, "\n") != c.namesakes {
				t.Errorf("%+v, %v, want also %q, and the namesakes %q", done, err, c.also, c.namesakes)
			}
			if got, want := s.revokedNames(), strings.TrimSuffix("ann, "+c.also, ", "); got != want {
				t.Errorf("revoked are %q, want %q", got, want)
			}
			done, err = s.Order(t.Context(), admin.RevokeOrder{Client: "ann", Lift: true, Record: permitted})
			if err != nil || done.Also != c.also || len(done.Namesakes) > 0 || s.revokedNames() != "" {
				t.Errorf("the lift: %+v, %v, and revoked are %q", done, err, s.revokedNames())
			}
		})
	}
}

func TestTheNameOfAClientNeverWeakensASeparateRevocationOfItsUser(t *testing.T) {
	type orders = []admin.RevokeOrder
	soon := time.Now().Add(time.Hour).Truncate(time.Second)
	later := soon.Add(time.Hour)
	lift := admin.RevokeOrder{Client: "ann", Lift: true}
	for name, c := range map[string]struct {
		orders  orders
		revoked bool // data/ann
		until   time.Time
	}{
		"another reason is not lifted":     {orders{{Client: "data/ann", Reason: "theft"}, {Client: "ann"}, lift}, true, time.Time{}},
		"another end is not lifted":        {orders{{Client: "ann"}, {Client: "data/ann", Until: soon}, lift}, true, soon},
		"the client was never revoked":     {orders{{Client: "data/ann"}, lift}, true, time.Time{}},
		"a later end is not shortened":     {orders{{Client: "data/ann", Until: later}, {Client: "ann", Until: soon}}, true, later},
		"an earlier end is extended":       {orders{{Client: "data/ann", Until: soon}, {Client: "ann", Until: later}}, true, later},
		"an extended one is not lifted":    {orders{{Client: "data/ann", Until: soon, Reason: "leave"}, {Client: "ann"}, lift}, true, time.Time{}},
		"a joint one is shortened":         {orders{{Client: "ann"}, {Client: "ann", Until: soon}}, true, soon},
		"a joint one follows a new reason": {orders{{Client: "ann"}, {Client: "ann", Reason: "has left"}, lift}, false, time.Time{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, atIssuer("ann", "corp", "ann", nil), group("data", "corp"))
			for _, o := range c.orders {
				o.Record = permitted
				_, err := s.Order(t.Context(), o)
				wantError(t, err, "")
			}
			if until, revoked := s.o.Access.Load().Revoked.Until["data/ann"]; revoked != c.revoked || !until.Equal(c.until) {
				t.Errorf("revoked: %t, until %v, want %t, %v", revoked, until, c.revoked, c.until)
			}
		})
	}
}

func TestLiftingARemovedClientLeavesASeparateRevocationOfItsUser(t *testing.T) {
	for reason, want := range map[string]string{"on leave": "", "stolen": "laptop"} {
		s := newService(t, atIssuer("laptop", "corp", "ann", nil))
		wantError(t, s.o.Store.Revoke("ann", time.Time{}, "on leave"), "")
		_, err := s.Revoke("laptop", time.Time{}, reason)
		wantError(t, err, "")
		_, err = s.Order(t.Context(), admin.RevokeOrder{Client: "ann", Lift: true, Record: permitted})
		if err != nil || s.revokedNames() != want {
			t.Errorf("%s: %v, and revoked are %q", reason, err, s.revokedNames())
		}
	}
}

func TestLiftingAUserLeavesAClientThatHasRecordedTheirCredential(t *testing.T) {
	shared := config.Client{Name: "shared", Match: []identify.Match{{Certificate: &identify.CertificateMatch{CommonName: "bob"}}}}
	web := group("web", "corp")
	web.Match = []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "web"}}}
	s := newService(t, shared, web)
	for _, o := range []admin.RevokeOrder{{Client: "shared"}, {Client: "bob"}, {Client: "bob", Lift: true}} {
		o.Record = permitted
		_, err := s.Order(t.Context(), o)
		wantError(t, err, "")
	}
	if got := s.revokedNames(); got != "shared" {
		t.Errorf("revoked are %q", got)
	}
}

func TestALiftNamesTheRevocationsThatRemain(t *testing.T) {
	const subject = "oidc:https://corp.example.org#ann"
	s := newService(t, atIssuer("ann", "corp", "", nil))
	for _, name := range []string{"ann", subject, "guest"} {
		_, err := s.Revoke(name, time.Time{}, "")
		wantError(t, err, "")
	}
	for _, unchanged := range []bool{false, true} {
		done, err := s.Order(t.Context(), admin.RevokeOrder{Client: "ann", Lift: true, Record: permitted})
		if err != nil || done.Unchanged != unchanged || !slices.Equal(done.Remaining, []string{subject}) || !s.refuses(subject) {
			t.Errorf("%+v, %v, want %s to remain", done, err, subject)
		}
	}
}
