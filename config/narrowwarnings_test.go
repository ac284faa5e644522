package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func TestANarrowerGroupThatHidesAWiderOne(t *testing.T) {
	const head = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /k}}]
credentials: [{name: c, tokenFile: /t}]
listeners: [{name: l, address: "127.0.0.1:1", mode: shared, identify: [uid]}]
policies:
- name: read
  rules:
  - {verbs: [get, list], apiGroups: ["*"], resources: ["*"], except: [{apiGroups: [""], resources: [secrets]}]}
  - {verbs: [get], nonResourceURLs: [/healthz]}
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
- {name: copy, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
- {name: paths, rules: [{verbs: [get], nonResourceURLs: [/version]}]}
- {name: a, rules: [{verbs: ["*"], apiGroups: [""], resources: [pods], namespaces: [a]}]}
- {name: b, rules: [{verbs: ["*"], apiGroups: [""], resources: [pods], namespaces: [b]}]}
- {name: ab, rules: [{verbs: ["*"], apiGroups: [""], resources: [pods], namespaces: [a, b]}]}
clients:
`
	client := func(name, match, policy string, more ...string) string {
		return fmt.Sprintf("- {name: %s, %s, grants: [{cluster: prod, credential: c, policy: %s}%s]}\n", name, match, policy, strings.Join(more, ""))
	}
	group := func(name, policy string, more ...string) string {
		return client(name, "people: {}, match: [{unixGroup: "+name+"}]", policy, more...)
	}
	const onRequest = ", {cluster: prod, credential: c, policy: all, onRequest: {maxFor: 1h, approvals: 0}}"
	var many string
	for i := range 30 {
		many += group(fmt.Sprint("g", i), "read")
	}
	for name, c := range map[string]struct{ clients, want string }{
		"narrower first":          {group("x", "read") + group("y", "all"), "client x hides the wider client y at cluster prod"},
		"fewer namespaces first":  {group("x", "a") + group("y", "ab"), "move y above x"},
		"only paths first":        {group("x", "paths") + group("y", "a"), "move y above x"},
		"no access request first": {group("x", "read") + group("y", "read", onRequest), "move y above x"},
		"a group without people":  {group("y", "all") + client("x", "match: [{unixGroup: x}]", "read"), "add people to x"},
		"many":                    {many + group("y", "all"), "further clients that hide wider ones"},
		"wider first":             {group("x", "all") + group("y", "read"), ""},
		"more namespaces first":   {group("x", "ab") + group("y", "a"), ""},
		"an access request first": {group("x", "read", onRequest) + group("y", "read"), ""},
		"the same rules":          {group("x", "all") + group("y", "copy"), ""},
		"neither is wider":        {group("x", "a") + group("y", "b") + group("z", "read"), ""},
		"one user":                {client("x", "match: [{unixUser: x}]", "read") + group("y", "all"), ""},
		"another method":          {group("x", "read") + client("y", "people: {}, match: [{certificate: {organization: y}}]", "all"), ""},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, err := Parse([]byte(head+c.clients), "config.yaml")
			if err != nil {
				t.Fatal(err)
			}
			w := slices.DeleteFunc(cfg.Warnings(time.Time{}), func(w string) bool { return !strings.Contains(w, "wider") })
			if got := strings.Join(w, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestTheSearchForHiddenGroupsIsLimited(t *testing.T) {
	cfg := &Configuration{Policies: []policy.Config{
		{Name: "read", Rules: []policy.Rule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}}}},
		{Name: "all", Rules: []policy.Rule{{Verbs: []string{"*"}, APIGroups: []string{""}, Resources: []string{"pods"}}}},
	}}
	add := func(name, policy string, m identify.Match) {
		cfg.Clients = append(cfg.Clients, Client{
			Name: name, People: &identify.People{}, Match: []identify.Match{m}, Grants: []Grant{{Cluster: "prod", Policy: policy}},
		})
	}
	// Each narrow group is compared with each of the wider organizations, before the last client.
	const n = 1500
	for i := range n {
		add(fmt.Sprint("g", i), "read", identify.Match{UnixGroup: fmt.Sprint(i)})
	}
	for i := range n {
		add(fmt.Sprint("o", i), "all", identify.Match{Certificate: &identify.CertificateMatch{Organization: fmt.Sprint(i)}})
	}
	add("last", "all", identify.Match{UnixGroup: "last"})
	got := strings.Join(cfg.narrowWarnings(), "\n")
	if all := fmt.Sprintf("and %d more", n-2*message.MaxListed); !strings.Contains(got, "client g0 hides") || strings.Contains(got, all) {
		t.Errorf("got %q, want warnings about the first groups only", got)
	}
}
