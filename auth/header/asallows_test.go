package header

import (
	"net/http"
	"testing"
)

// TestAllowsKeepsUIDAndExtraOfTheGrant: a UID or an extra may be what restricts
// a user, so a grant that has got another one is not what was let in before.
func TestAllowsKeepsUIDAndExtraOfTheGrant(t *testing.T) {
	grant := User{User: "alice", UID: "7", Groups: []string{"dev"}, Extra: map[string][]string{"scope": {"a", "b"}}}
	allowed := Allowed{Users: []string{"carol", "alice"}, Groups: []string{"dev"}}
	ask := func(user string) *As {
		t.Helper()
		as, err := allowed.Resolve(mustAs(t, grant), http.Header{"Impersonate-User": {user}, "Impersonate-Group": {"dev"}})
		if err != nil {
			t.Fatal(err)
		}
		return as
	}
	herself, carol := ask("alice"), ask("carol")
	for name, c := range map[string]struct {
		edit           func(*User)
		herself, carol bool
	}{
		"as it was":              {func(*User) {}, true, true},
		"a group more":           {func(g *User) { g.Groups = []string{"ops", "dev"} }, true, true},
		"another UID":            {func(g *User) { g.UID = "8" }, false, true},
		"no UID":                 {func(g *User) { g.UID = "" }, false, true},
		"one value less":         {func(g *User) { g.Extra = map[string][]string{"scope": {"a"}} }, false, true},
		"another value":          {func(g *User) { g.Extra = map[string][]string{"scope": {"a", "c"}} }, false, true},
		"an extra more":          {func(g *User) { g.Extra = map[string][]string{"scope": {"a", "b"}, "x": {"y"}} }, false, true},
		"no extra":               {func(g *User) { g.Extra = nil }, false, true},
		"carol's grant, with it": {func(g *User) { g.User = "carol" }, false, false},
		"carol's grant, without": {func(g *User) { *g = User{User: "carol", Groups: []string{"dev"}} }, false, true},
	} {
		t.Run(name, func(t *testing.T) {
			current := grant
			c.edit(&current)
			own := mustAs(t, current)
			if got := allowed.Allows(own, herself); got != c.herself {
				t.Errorf("alice, who had asked for herself: allowed: %t, want %t", got, c.herself)
			}
			if got := allowed.Allows(own, carol); got != c.carol {
				t.Errorf("alice, who had asked for carol: allowed: %t, want %t", got, c.carol)
			}
		})
	}
	if !new(Allowed).Allows(mustAs(t, grant), herself) {
		t.Error("alice may not ask for herself where nothing is allowed besides")
	}
}

func TestWhomAClientMayImpersonate(t *testing.T) {
	allowed := Allowed{Users: []string{"carol", "system:serviceaccount:team-a:ci"}, Groups: []string{"pagers"}}
	own := mustAs(t, User{User: "alice", Groups: []string{"dev"}})
	for _, c := range []struct {
		own                       *As
		resource, namespace, name string
		want                      bool
	}{
		{own, "users", "", "carol", true}, {own, "users", "", "alice", true}, {nil, "users", "", "alice", false}, {own, "users", "", "", false},
		{own, "groups", "", "pagers", true}, {nil, "groups", "", "pagers", true}, {own, "groups", "", "dev", true}, {nil, "groups", "", "dev", false},
		{own, "serviceaccounts", "team-a", "ci", true}, {own, "serviceaccounts", "team-b", "ci", false}, {own, "serviceaccounts", "team-a", "", false},
		{own, "uids", "", "carol", false},
	} {
		if got := allowed.Covers(c.own, c.resource, c.namespace, c.name); got != c.want {
			t.Errorf("%s %s/%s: %t, want %t", c.resource, c.namespace, c.name, got, c.want)
		}
	}
	if new(Allowed).Covers(nil, "groups", "", "pagers") {
		t.Error("a group can be had without a user")
	}
}
