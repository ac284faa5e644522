//go:build slow

package setup

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAStoredCredentialIsRenewedOnlyForItsUser(t *testing.T) {
	const noName = ""
	for name, c := range map[string]struct {
		before, after  string // the names that the cluster reports
		sameToken      bool
		refused, doubt bool
	}{
		"the same user":                  {before: "ann", after: "ann"},
		"another user":                   {before: "ann", after: "ben", refused: true},
		"another letter case":            {before: "ann", after: "Ann", refused: true},
		"the same token with a new name": {before: "ann", after: "corp:ann", sameToken: true},
		"the earlier name is unknown":    {before: noName, after: "ann", doubt: true},
		"the new name is unknown":        {before: "ann", after: noName, doubt: true},
		"the cluster never has names":    {before: noName, after: noName},
	} {
		t.Run(name, func(t *testing.T) {
			h, _ := ownCredentials(t, "first-canary") // health checks share the credential
			report := func(user string) {
				if user == noName {
					h.api.Handle(selfReview, fakeapi.Text(404, "{}"))
				} else {
					h.api.Handle(selfReview, fakeapi.WhoAmI(user))
				}
			}
			report(c.before)
			must(AddUser(t.Context(), h.withToken(t, "ann", "first-canary")))
			before := h.files(t)

			report(c.after)
			token := "second-canary"
			if c.sameToken {
				token = "first-canary"
			}
			o := h.withToken(t, "ann", token)
			o.Replace = true
			o.Policy = readOnly
			added, err := AddUser(t.Context(), o)
			switch {
			case c.refused:
				if diff := cmp.Diff(before, h.files(t)); !mentions(err, `"`+c.after+`"`) || diff != "" {
					t.Errorf("error %v; changes:\n%s", err, diff)
				}
			case err != nil:
				t.Error(err)
			case !mentions(h.files(t)[added.File], token):
				t.Error("the credential is not renewed")
			case mentions(added.Warnings, "another user"), mentions(added.Warnings, "cannot tell") != c.doubt:
				t.Errorf("warnings %q", added.Warnings)
			}
		})
	}
}

func TestACopyReplacesOnlyItsOwnStoredCredentials(t *testing.T) {
	h, r := ownCredentials(t, "probe-canary")
	ann := must(AddUser(t.Context(), h.withToken(t, "ann", "ann-canary")))
	draft := beside(r.Config, "next.yaml")
	write(t, draft, string(filestate.Content(r.Config)))
	addToDraft := func(name, token string, replace bool) error {
		o := h.withToken(t, name, token)
		o.Config = draft
		o.Replace = replace
		_, err := AddUser(t.Context(), o)
		return err
	}
	wantText(t, addToDraft("ann", "ann-canary-2", true), "is a copy of "+r.Config)
	if mentions(string(filestate.Content(ann.File)), "canary-2") {
		t.Error("the original's credential is replaced")
	}
	must(0, addToDraft("bob", "bob-canary", false))
	must(0, addToDraft("bob", "bob-canary-2", true))
}
