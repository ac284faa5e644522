package config

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

func TestClientsAsApprovers(t *testing.T) {
	type approvers = map[string][]string
	for name, c := range map[string]struct {
		of        int // the requesting client
		approvals int
		approvers approvers
		want      string // "": no problem
	}{
		"colleagues":                       {0, 5, approvers{"client:dev": {}}, ""},
		"another team of the same issuer":  {0, 2, approvers{"client:leads": nil}, ""},
		"persons and a program":            {0, 3, approvers{"client:dev/corp:ann": nil, "client:admins/eve": {"corp:7f3a"}, "client:bot": {}}, ""},
		"a team for a program":             {3, 1, approvers{"client:admins": {}}, ""},
		"no such client":                   {0, 1, approvers{"client:lead": {}}, `"client:lead" could never approve: there is no client "lead", only dev, leads, admins`},
		"no listener for it":               {0, 1, approvers{"client:certified": {}}, "could never approve: no listener can authenticate client certified"},
		"a person of a program":            {0, 1, approvers{"client:bot/ann": {}}, "could never approve: client bot is one person or program"},
		"the requester":                    {3, 1, approvers{"client:bot": {}}, "could never approve: it is the requesting client"},
		"a person without the prefix":      {0, 1, approvers{"client:dev/ann": {}}, `could never approve: want a name as in CLIENT/NAME, which begins with "corp:"`},
		"a pattern":                        {0, 1, approvers{"client:admins/*": {}}, `or "client:admins" for all people`},
		"a person as a Unix user":          {0, 1, approvers{"dev/corp:ann": {}}, `could never approve: write "client:dev/corp:ann"`},
		"a team with one person's names":   {0, 1, approvers{"client:leads": {"corp:ann"}}, "must have []: it is all people"},
		"a team with other names":          {0, 1, approvers{"client:admins": {}}, `names its people by their Unix users, and client dev by the claim sub of https://login.example.org, so one of them could approve their own request: list each as "client:admins/PERSON", with their names in dev`},
		"colleagues with two names":        {5, 1, approvers{"client:mixed": {}}, "and client mixed by their Unix users, so one of them could approve their own request"},
		"a team for those with two names":  {5, 1, approvers{"client:leads": {}}, "and client mixed by their Unix users, so one of them could approve their own request"},
		"a team of the issuer by its name": {0, 1, approvers{"client:named": {}}, ""},
		"a person who may be anybody":      {0, 1, approvers{"client:admins/eve": nil}, "has nothing: want"},
		"one person twice":                 {0, 2, approvers{"client:dev/corp:ann": {}, "client:admins/ann": {}}, "may be only 1"},
	} {
		t.Run(name, func(t *testing.T) {
			group := func(name string) []identify.Match {
				return []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "https://login.example.org", Audience: "kuberelay", Claim: "groups", Value: name}}}
			}
			cfg := valid()
			cfg.Credentials = []auth.CredentialConfig{{Name: "broker", TokenFile: "/token"}}
			cfg.Policies = []policy.Config{{Name: "all", Rules: []policy.Rule{{Verbs: []string{"get"}, NonResourceURLs: []string{"/"}}}}}
			cfg.Clients = []Client{
				{Name: "dev", People: &identify.People{Prefix: "corp:"}, Match: group("dev")},
				{Name: "leads", People: &identify.People{}, Match: group("leads")},
				{Name: "admins", People: &identify.People{}, Match: []identify.Match{{UnixGroup: "admins"}}},
				{Name: "bot", Match: []identify.Match{{UnixUser: "bot"}}},
				{Name: "certified", Match: []identify.Match{{Certificate: &identify.CertificateMatch{CommonName: "x"}}}},
				{Name: "mixed", People: &identify.People{}, Match: append(group("mixed"), identify.Match{UnixGroup: "mixed"})},
				{Name: "named", People: &identify.People{}, Match: []identify.Match{{OIDC: &identify.OIDCMatch{Issuer: "corp", Claim: "groups", Value: "named"}}}},
			}
			cfg.Issuers = []identify.IssuerConfig{{Name: "corp", URL: "https://login.example.org", Audience: "kuberelay"}}
			cfg.Clients[c.of].Grants = []Grant{{Cluster: "prod", Credential: "broker", Policy: "all", OnRequest: &OnRequest{MaxFor: time.Hour, Approvals: c.approvals, Approvers: c.approvers}}}
			l := DefaultListener("l", "127.0.0.1:1", "prod")
			l.Mode, l.Identify, l.Filter = Shared, []identify.Method{identify.UID, identify.OIDC}, filter.Config{}
			cfg.Listeners = []Listener{l} // and no control socket
			got := text(cfg.Validate())
			if c.want == "" && got != "" || !strings.Contains(got, c.want) || c.want != "" && !strings.Contains(got, "].grants[0].onRequest.approvers: ") {
				t.Errorf("%s\nwant %s", got, c.want)
			}
			if _, listed := c.approvers["client:leads"]; cfg.approvingClients()["leads"] != listed {
				t.Errorf("leads counts as an approver: %v", !listed)
			}
		})
	}
}

func TestApproversWhoseNamesHaveSeveralSourcesAreAWarning(t *testing.T) {
	type approvers = map[string][]string
	certificates := identify.Match{Certificate: &identify.CertificateMatch{Organization: "leads"}}
	for name, c := range map[string]struct {
		approvals int
		approvers approvers
		warns     bool
	}{
		"a team with two kinds of evidence": {2, approvers{"client:mixed": {}}, true},
		"a team and a Unix user":            {2, approvers{"client:leads": {}, "root": {}}, true},
		"one approval":                      {1, approvers{"client:mixed": {}}, false},
		"a team with one kind of evidence":  {2, approvers{"client:leads": {}}, false},
		"listed persons":                    {2, approvers{"client:mixed/ann": {}, "root": {}}, false},
	} {
		cfg := valid()
		cfg.Clients = []Client{
			{Name: "leads", People: &identify.People{}, Match: []identify.Match{certificates}},
			{Name: "mixed", People: &identify.People{}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "mixed"}}, {UnixGroup: "mixed"}}},
			{Name: "bot", Match: []identify.Match{{TokenSHA256: strings.Repeat("ab", 32)}}, Grants: []Grant{{Policy: "all", OnRequest: &OnRequest{Approvals: c.approvals, Approvers: c.approvers}}}},
		}
		const want = "one person could approve a request of client bot for policy all twice, as its approvers are named by their Unix users and by their certificates"
		if got := strings.Join(cfg.AbsentUsers(), "\n"); strings.Contains(got, want) != c.warns {
			t.Errorf("%s: warnings %q", name, got)
		}
	}
}
