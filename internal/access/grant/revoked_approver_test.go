package grant

import (
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

func TestAClientsApprovalEndsWithARevocationUnderAnyOfItsNames(t *testing.T) {
	const issuer = "https://issuer.test"
	for name, c := range map[string]struct{ revoked, want string }{
		"the client":               {"laptop", "is now revoked"},
		"its name as a requester":  {"dev/kim", "is now revoked"},
		"the subject of its token": {identify.NameOfSubject(issuer, "42"), "is now revoked"},
		"somebody else":            {"dev/amy", ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t, 2)
			match := identify.Match{OIDC: &identify.OIDCMatch{Issuer: issuer, Claim: "sub", Value: "42"}}
			h.cfg.Clients = append(h.cfg.Clients, config.Client{Name: "laptop", Match: []identify.Match{match}})
			h.cfg.Clients[1].Grants[1].OnRequest.Approvers = map[string][]string{"client:laptop": {"kim"}, "eve": {}}
			h.Configure(h.cfg)
			id := h.request("dev/ann", "all")
			_, err := h.Decide(t.Context(), &identify.Identity{Client: "laptop"}, accesscontrol.Approval{Request: id})
			must(t, err)

			h.revoke(c.revoked)
			wantError(t, h.approve(id, "eve"), c.want)
		})
	}
}
