package cli

import (
	"strings"
	"testing"
)

func TestAnUnsafeSettingFailsCheck(t *testing.T) {
	const (
		emptyUser = `policy: p, impersonate: {user: ""}}`
		userLine  = ":10: clients[0].grants[0].impersonate.user: is empty"
		strangers = `{oidc: {issuer: "https://token.actions.githubusercontent.com", audience: k, claim: ref, value: main}}`
	)
	for name, c := range map[string]struct {
		changes, flags []string
		want           string
	}{
		"an empty user":                 {[]string{"policy: p}", emptyUser}, nil, userLine},
		"a match that admits strangers": {[]string{"{uid: 1002}", strangers}, []string{"--file-only"}, ":11: clients[1].match[0].oidc: admits strangers"},
		"beside a missing credential":   {[]string{"policy: p}", emptyUser, "/token}", "/missing}"}, nil, userLine},
	} {
		t.Run(name, func(t *testing.T) {
			got, file := checked(t, strings.NewReplacer(c.changes...).Replace, c.flags...)
			if got.code != 1 || !strings.Contains(got.stdout, file+c.want) || !strings.Contains(got.stderr, "1 unsafe setting in") {
				t.Errorf("%+v, want exit code 1 and %q", got, c.want)
			}
		})
	}
}

func TestCommandsKnowARefusedGrant(t *testing.T) {
	file := granted(t, "/nonexistent/kubeconfig",
		`- {name: reports, match: [{unixUser: reports}], grants: [{cluster: prod, credential: broker, policy: read, impersonate: {user: ""}}]}`)
	got := run(t, "kuberelay", "can-i", "--config="+file, "reports", "get", "pods")
	if got.code != 1 || !strings.HasPrefix(got.stdout, "no - the grant for cluster prod is refused") {
		t.Errorf("can-i: %+v", got)
	}
	got = run(t, "kuberelay", "rbac", "--config="+file, "--credential=broker", "--impersonation=legacy", "--subject=ServiceAccount:a/b")
	if got.code != 0 || strings.Contains(got.stdout, "pods") || !strings.Contains(got.stderr, "refused grants of reports") {
		t.Errorf("rbac: %+v, want no role for pods, and a warning", got)
	}
	if got = run(t, "kuberelay", "users", "list", "--config="+file); !strings.Contains(got.stdout, "none (refused)") {
		t.Errorf("users list: %+v", got)
	}
}
