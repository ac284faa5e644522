package config

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
)

func TestALoginHasTheScopesOfAllItsClients(t *testing.T) {
	corp, ci := identify.IssuerConfig{Name: "corp", URL: "https://corp", Audience: "k"}, identify.IssuerConfig{Name: "ci", URL: "https://ci", Audience: "k"}
	match := func(issuer, claim string) []identify.Match {
		return []identify.Match{{UnixGroup: "staff"}, {OIDC: &identify.OIDCMatch{Issuer: issuer, Claim: claim, Value: "x"}}}
	}
	c := &Configuration{Issuers: []identify.IssuerConfig{ci, corp}, Clients: []Client{
		{Match: match("corp", "federated_claims.connector_id"), People: &identify.People{Claim: "oid"}, Grants: []Grant{{Impersonate: auth.Impersonation{GroupsFrom: &auth.GroupsFrom{}}}}},
		{Match: match("ci", "sub")}, {Match: match("corp", "email")}, {Match: match("corp", "email")},
	}}
	want := []Login{{corp, []string{"email", "federated:id", "groups", "profile"}, true}, {ci, nil, false}}
	if diff := cmp.Diff(want, c.Logins()); diff != "" {
		t.Error(diff)
	}
}
