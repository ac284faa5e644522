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

// TestApproversMustBeUnambiguous: Ann's Unix user and her ID token have no name in common, so that
// only the configuration can know that they are one person's.
func TestApproversMustBeUnambiguous(t *testing.T) {
	many := &identify.People{Prefix: "corp:"}
	type approvers = map[string][]string
	for name, c := range map[string]struct {
		people    *identify.People
		approvals int
		approvers approvers
		want      string // "": no problem
	}{
		"an emergency":                {many, 0, nil, ""},
		"persons":                     {many, 2, approvers{"ann.smith@corp.example": {"corp:248289", "corp:ann"}, `CORP\bob`: {}}, ""},
		"others than the client":      {nil, 1, approvers{"bob": {}}, ""},
		"everybody":                   {many, 1, nil, "is missing: want the Unix users who may approve requests"},
		"one for two":                 {many, 2, approvers{"bob": {}}, "has 1, but a request needs the approvals of 2"},
		"one person twice":            {many, 2, approvers{"man": {"corp:man"}, "backup": {"corp:man"}}, "a request needs the approvals of 2 different people, but by their names these 2 users may be only 1"},
		"one person in two domains":   {nil, 2, approvers{"bob": {}, "bob@corp.example": {}}, "may be only 1"},
		"two persons, one twice":      {many, 2, approvers{"a": {"corp:x", "corp:y"}, "b": {"corp:x"}, "c": {"corp:y"}}, ""},
		"a user ID":                   {many, 1, approvers{"34": {}}, `"34": want the name of a Unix user, not a user ID`},
		"somebody":                    {many, 1, approvers{"ann": nil}, "ann has nothing: want the operator's names among the people of client dev, or [] if they are none of them"},
		"a name without its prefix":   {many, 1, approvers{"ann": {"248289"}}, `ann has the name "248289": want a name as in CLIENT/NAME; those of client dev begin with "corp:"`},
		"a prefix without a name":     {many, 1, approvers{"ann": {"corp:"}}, `ann has the name "corp:"`},
		"somebody who has its token":  {nil, 1, approvers{"ann": {"dev"}}, "ann must have []: client dev is one person or program"},
		"the client":                  {nil, 1, approvers{"Builder": {}}, "Builder is client dev, and nobody may approve their own request"},
		"a name that is two":          {many, 1, approvers{"ann,bob": {}}, `"ann,bob": want the name of a Unix user`},
		"a name that peers cannot be": {many, 1, approvers{strings.Repeat("a", 32): {}}, "at most 31 bytes besides its domain"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := valid()
			cfg.Credentials = []auth.CredentialConfig{{Name: "broker", TokenFile: "/token"}}
			cfg.Policies = []policy.Config{{Name: "all", Rules: []policy.Rule{{Verbs: []string{"get"}, NonResourceURLs: []string{"/"}}}}}
			cfg.Clients = []Client{{Name: "dev", People: c.people, Match: []identify.Match{{UnixUser: "builder"}}, Grants: []Grant{
				{Cluster: "prod", Credential: "broker", Policy: "all", OnRequest: &OnRequest{MaxFor: time.Hour, Approvals: c.approvals, Approvers: c.approvers}},
			}}}
			l := DefaultListener("l", "127.0.0.1:1", "prod")
			l.Mode, l.Identify, l.Filter = Shared, []identify.Method{identify.UID}, filter.Config{}
			cfg.Listeners, cfg.Admin.ControlSocket = []Listener{l}, "/admin.sock"
			got := text(cfg.Validate())
			if c.want == "" && got != "" || !strings.Contains(got, c.want) || c.want != "" && !strings.HasPrefix(got, "clients[0].grants[0].onRequest.approvers: ") {
				t.Errorf("%s\nwant %s", got, c.want)
			}
		})
	}
}
