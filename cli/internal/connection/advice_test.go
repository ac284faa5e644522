package connection

import (
	"path/filepath"
	"testing"
)

func TestTheCommandForALoginNamesTheUsersKubeconfig(t *testing.T) {
	file := filepath.Join(t.TempDir(), "config")
	write(t, file, `current-context: sso
contexts: [{name: sso, context: {user: sso}}, {name: other, context: {user: other}}]
users:
- {name: sso, user: {exec: {command: kuberelay, args: [login, "--issuer=https://login.test", --client-id=c]}}}
- {name: other, user: {exec: {command: pinniped, args: [login, oidc]}}}
`)
	t.Setenv("KUBECONFIG", file)
	for flag, want := range map[string]string{
		"":                     "KUBECONFIG=" + file + " kuberelay login --context=sso",
		"--kubeconfig=" + file: "kuberelay login --kubeconfig=" + file + " --context=sso",
		"--context=other":      "KUBECONFIG=" + file + " kubectl --context=other version",
		"--user=sso":           "KUBECONFIG=" + file + " kubectl --context=sso --user=sso version",
	} {
		if got := connectionWith(t, flag).login(); got != want {
			t.Errorf("with %q: %s, want %s", flag, got, want)
		}
	}
}
