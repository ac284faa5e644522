//go:build slow

package cli

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestDoctorAndALiftNameTheRevocationOfADeletedClient(t *testing.T) {
	h, _, issuer := newTeamHosts(t)
	original := read(t, h.path("config.yaml"))
	configure := func(client string) {
		write(t, h.path("config.yaml"), strings.Replace(original, "\nclients:\n", "\nclients:\n- "+client+"\n", 1))
	}
	byClaims := func(claims string) string {
		return "{oidc: {issuer: '" + issuer.URL + "', caFile: " + h.path("issuer.crt") + ", audience: kuberelay, claims: {" + claims + "}}}"
	}
	configure("{name: old, match: [" + byClaims("sub: job") + "]}")
	h.expect(0, "", "check")
	h.start()
	h.expect(0, "", "revoke old")
	write(t, h.path("token"), issuer.IDToken(map[string]any{"sub": "job", "ref": "main"}))
	for _, claims := range []string{"sub: job, ref: main", "sub: job"} {
		configure("{name: new, match: [" + byClaims(claims) + "]}")
		h.expect(0, "", "reload")
		if out := h.expect(1, "has revoked old", "doctor --token-file="+h.path("token")); strings.Contains(out, "--lift new") {
			t.Errorf("doctor names a revocation that does not exist:\n%s", out)
		}
	}
	h.expect(0, "", "revoke new")
	if out := h.expect(0, "kuberelay revoke old --lift", "revoke new --lift"); strings.Contains(out, "has access again") {
		t.Errorf("the lift promises access:\n%s", out)
	}
	h.expect(0, "has access again", "revoke old --lift")
}

func TestUsersAddNamesTheRevocationOfADeletedClient(t *testing.T) {
	prod := fakeapi.New(t, fakeapi.Options{UID: "prod"})
	prod.Handle(whoami, fakeapi.WhoAmI("somebody"))
	h := released{version: "v0.6.0", dir: "testdata/v0.6.0"}.install(t, prod)
	original := read(t, h.path("config.yaml"))
	write(t, h.path("config.yaml"), strings.Replace(original, "\nclients:\n", "\nclients:\n- {name: old, match: [{unixUser: daemon}]}\n", 1))
	h.expect(0, "", "check")
	h.start()
	h.expect(0, "", "revoke old")
	write(t, h.path("config.yaml"), original)
	h.expect(0, "", "reload")
	h.expect(0, "warning: .*kuberelay revoke old --lift", "users add daemon")
}
