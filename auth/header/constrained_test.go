package header

import (
	"strings"
	"testing"
)

func TestUsersThatConstrainedImpersonationRefuses(t *testing.T) {
	type extra = map[string][]string
	for name, c := range map[string]struct {
		user User
		want string
	}{
		"a user with everything":        {User{User: "ann", UID: "1", Groups: []string{"dev"}, Extra: extra{"Example.org/Team": {"a"}, "unsent": {}}}, ""},
		"a service account alone":       {User{User: "system:serviceaccount:a:b"}, ""},
		"a service account with groups": {User{User: "system:serviceaccount:a:b", Groups: []string{"dev"}}, "a service account"},
		"a node with a UID":             {User{User: "system:node:n", UID: "1"}, "a node"},
		"an administrator":              {User{User: "ann", Groups: []string{"system:masters"}}, "system:masters"},
		"an empty group":                {User{User: "ann", Groups: []string{""}}, "without a name"},
		"a key without a domain":        {User{User: "ann", Extra: extra{"a": {"b"}}}, `the extra "a", whose key`},
		"an empty value":                {User{User: "ann", Extra: extra{"example.org/a": {""}}}, "an empty value"},
	} {
		if got := c.user.Unconstrainable(); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
