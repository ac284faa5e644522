package cli

import (
	"fmt"
	"strings"
	"testing"
)

// comparedClients returns what check --against prints for two lists of clients.
func comparedClients(t *testing.T, old, next []string) string {
	t.Helper()
	before := groupsFile(t, old...)
	h := groupsFile(t, next...)
	write(t, h.dir+"/old.yaml", strings.ReplaceAll(read(t, before.dir+"/config.yaml"), before.dir, h.dir))
	return h.expect(0, "", "check --file-only --against="+h.dir+"/old.yaml")
}

// unixClient returns a client of one Unix user. more are further fields, each followed by a comma.
func unixClient(name, cluster, more string) string {
	return fmt.Sprintf(`- {name: %s, match: [{unixUser: %[1]s}], %s grants: [{cluster: %s, credential: broker, policy: read}]}`, name, more, cluster)
}

func TestCheckAgainstSaysThatAGroupMayReplaceAClient(t *testing.T) {
	ops := peopleClient("ops", `{unixGroup: ops}`, "all")
	byToken := peopleClient("sso", `{oidc: {issuer: corp, claims: {groups: ops}}}`, "all")
	const falls = "fallThrough: true,"
	for name, c := range map[string]struct {
		old, next []string
		want      bool
	}{
		"it is removed":           {[]string{unixClient("bob", "prod", ""), ops}, []string{ops}, true},
		"it falls through":        {[]string{unixClient("bob", "prod", falls), ops}, []string{unixClient("bob", "staging", falls), ops}, true},
		"it still wins":           {[]string{unixClient("bob", "prod", ""), ops}, []string{unixClient("bob", "staging", ""), ops}, false},
		"it is unchanged":         {[]string{unixClient("bob", "prod", falls), ops}, []string{unixClient("bob", "prod", falls), ops}, false},
		"no group has its method": {[]string{unixClient("bob", "prod", ""), byToken}, []string{byToken}, false},
	} {
		if got := comparedClients(t, c.old, c.next); strings.Contains(got, "client bob (a group may apply instead)") != c.want {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestCheckAgainstShowsTheImpersonationOfANewClient(t *testing.T) {
	old := []string{unixClient("ann", "prod", "")}
	got := comparedClients(t, old, append(old, unixClient("bob", "prod", "allowImpersonation: {users: [root]},")))
	if !strings.Contains(got, "bob: may now use --as") {
		t.Error(got)
	}
}

func TestCheckAgainstNamesEverybody(t *testing.T) {
	var all []string
	for name := range strings.FieldsSeq("a b c d e f g") {
		all = append(all, unixClient(name, "prod", ""))
	}
	approved := `- {name: h, match: [{unixUser: h}], grants: [{cluster: prod, credential: broker, policy: all, onRequest: {maxFor: 1h, approvers: ` +
		`{"client:b": [], "client:c": [], "client:d": [], "client:e": [], "client:f": [], "client:g": []}}}]}`
	got := comparedClients(t, all[:1], append(all, approved))
	if !strings.Contains(got, "b, c, d, e, f, g: may now use") || !strings.Contains(got, "client:f, client:g") {
		t.Error(got)
	}
	got = comparedClients(t, all, []string{strings.ReplaceAll(strings.Join(all, "\n"), "unixUser: ", "unixUser: x")})
	if !strings.Contains(got, "clients a, b, c, d, e, f, g (match)") {
		t.Error(got)
	}
}

func TestCheckAgainstPrintsNoControlCharacters(t *testing.T) {
	h := groupsFile(t, unixClient("ann", "prod", ""))
	text := read(t, h.dir+"/config.yaml")
	write(t, h.dir+"/old.yaml", text)
	write(t, h.dir+"/config.yaml", strings.Replace(text, "resources: [pods]", `resources: [secrets], resourceNames: ["a\e[2K\rb\nc"]`, 1))
	h.expect(0, `secrets named a \[2K b c at cluster prod`, "check --file-only --against="+h.dir+"/old.yaml")
}
