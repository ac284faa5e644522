package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// team parses a configuration of the clusters prod and staging.
func team(t *testing.T, clients, listeners string) (*Configuration, error) {
	t.Helper()
	expand := strings.NewReplacer(
		"PROD", "{cluster: prod, credential: c, policy: p}", "STAGING", "{cluster: staging, credential: c, policy: p}",
		"ASKS", "{cluster: prod, credential: c, policy: p, onRequest: {maxFor: 1h, approvals: 0}}",
		"SHARED", "mode: shared, tls: {certFile: /c, keyFile: /k}")
	return Parse([]byte(expand.Replace(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /p}}, {name: staging, kubeconfig: {path: /s}}]
credentials: [{name: c, tokenFile: /t}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
issuers: [{name: corp, url: "https://corp.example.org", audience: k}, {name: other, url: "https://other.example.org", audience: k}]
audit: {file: /a}
stateFile: /state
clients: [`+clients+`]
listeners: [`+listeners+`]
`)), "config.yaml")
}

func group(name, more string) string {
	return fmt.Sprintf("{name: %s, people: {}, match: [{oidc: {issuer: corp, claims: {groups: %[1]s}}}], %s},", name, more)
}

const teamListener = `{name: team, address: ":8443", cluster: prod, identify: [oidc], SHARED},`

func wantWarning(t *testing.T, got []string, want string) {
	t.Helper()
	if all := strings.Join(got, "\n"); (all == "") != (want == "") || !strings.Contains(all, want) {
		t.Errorf("warnings %q, want %q", got, want)
	}
}

func TestAClientThatHidesAnothersClusterIsNamed(t *testing.T) {
	engineering := group("engineering", "grants: [PROD]")
	var many string
	for i := range 30 {
		many += group(fmt.Sprint("g", i), "grants: [STAGING]")
	}
	for name, c := range map[string]struct{ clients, want string }{
		"a second group":              {group("data", "grants: [STAGING]") + engineering, "client data hides clusters from whoever matches another client as well (prod of client engineering): unless that is meant, set fallThrough: true on data"},
		"one that falls through":      {group("data", "fallThrough: true, grants: [STAGING]") + engineering, ""},
		"one with more clusters":      {group("sre", "grants: [STAGING, PROD]") + engineering, ""},
		"one that has to ask":         {group("data", "fallThrough: true, grants: [ASKS]") + engineering, "give data a grant without onRequest"},
		"a person's own entry, later": {engineering + "{name: ann, match: [{oidc: {issuer: corp, value: ann}}], grants: [STAGING]}", "client ann hides"},
		"another issuer":              {"{name: ci, match: [{oidc: {issuer: other, value: ci}}], grants: [STAGING]}," + engineering, ""},
		"another kind of evidence":    {"{name: ann, match: [{uid: 1001}], grants: [STAGING]}," + engineering, ""},
		"very many":                   {many + engineering, "further clients that hide"},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, err := team(t, c.clients, teamListener)
			if err != nil {
				t.Fatal(err)
			}
			wantWarning(t, cfg.hidingWarnings(), c.want)
		})
	}
}

func TestAListenerAtWhichADroppedPathReachesAnotherClusterIsNamed(t *testing.T) {
	const exposed = `listener "team" serves staging only under /clusters/NAME`
	both := group("sre", "grants: [PROD, STAGING]")
	for name, c := range map[string]struct{ clients, listeners, want string }{
		"one listener":                {both, teamListener, exposed},
		"groups that add up":          {group("data", "fallThrough: true, grants: [STAGING]") + group("dev", "grants: [PROD]"), teamListener, exposed},
		"nobody has both clusters":    {group("data", "grants: [STAGING]") + group("dev", "grants: [PROD]"), teamListener, ""},
		"no cluster of its own":       {both, `{name: team, address: ":8443", identify: [oidc], SHARED}`, ""},
		"a listener for each":         {both, teamListener + `{name: s, address: ":8444", cluster: staging, identify: [oidc], SHARED}`, ""},
		"one for other evidence":      {both, teamListener + `{name: s, address: ":8444", cluster: staging, identify: [bearer], SHARED}`, exposed},
		"one for this machine":        {both, teamListener + `{name: s, address: "127.0.0.1:8444", cluster: staging, identify: [oidc], SHARED}`, exposed},
		"one that is announced alone": {both, teamListener + `{name: s, address: ":8444", advertiseURL: "https://h:8444", cluster: staging, identify: [oidc], SHARED}`, exposed},
		"one on a Unix socket":        {both, teamListener + `{name: s, address: "unix:///s", cluster: staging, identify: [oidc], SHARED}`, exposed},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, err := team(t, c.clients, c.listeners)
			if err != nil {
				t.Fatal(err)
			}
			wantWarning(t, cfg.index().droppedPathWarnings(), c.want)
		})
	}
}

func TestFieldsThatOnlySomeListenersMayHaveOrLack(t *testing.T) {
	for listener, want := range map[string]string{
		`{name: l, address: "127.0.0.1:1", mode: single}`:                                          "listeners[0].cluster: is missing",
		`{name: l, address: "127.0.0.1:1", mode: shared, identify: [uid], cluster: prd}`:           "listeners[0].cluster",
		`{name: l, address: "127.0.0.1:1", mode: shared, identify: [uid], graphicalClients: true}`: "a graphical client needs a token",
		`{name: l, address: "127.0.0.1:1", mode: single, cluster: prod, graphicalClients: true}`:   "listeners[0].graphicalClients",
	} {
		if _, err := team(t, "", listener); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", listener, err, want)
		}
	}
}

func TestAGroupThatAnotherGrantLacksIsNamed(t *testing.T) {
	allows := func(cluster, groups string) string {
		return "grants: [{cluster: " + cluster + `, credential: c, policy: p, impersonate: {user: "{person}", groupsFrom: {allow: [` + groups + "]}}}]"
	}
	support := group("support", allows("prod", "data, support"))
	for name, c := range map[string]struct{ clients, want string }{
		"a new group":              {group("data", allows("prod", "data")) + support, `groupsFrom.allow of client data lacks the group "support"`},
		"a pattern that has it":    {group("data", allows("prod", `data, "sup*"`)) + support, ""},
		"another cluster":          {group("data", allows("staging", "data")) + support, ""},
		"a grant without groups":   {group("data", "grants: [PROD]") + support, ""},
		"a group that only admits": {group("staff", allows("prod", "support")) + support, ""},
		"other people":             {"{name: ops, people: {prefix: c-}, match: [{certificate: {organization: ops}}], " + allows("prod", "ops") + "}," + support, ""},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, err := team(t, c.clients, teamListener)
			if err != nil {
				t.Fatal(err)
			}
			wantWarning(t, cfg.groupWarnings(), c.want)
		})
	}
}

func TestAListedUnixUserHidesAGroupInAnyOrder(t *testing.T) {
	admins := Client{Name: "admins", People: new(identify.People), Match: []identify.Match{{UnixGroup: "staff"}}, Grants: []Grant{{Cluster: "prod"}}}
	for _, m := range []identify.Match{{UnixUser: "ann"}, {UID: new(uint32(1001))}} {
		trainees := Client{Name: "trainees", People: new(identify.People), Match: []identify.Match{m}, Grants: []Grant{{Cluster: "staging"}}}
		for _, clients := range [][]Client{{admins, trainees}, {trainees, admins}} {
			got := (&Configuration{Clients: clients}).hidingWarnings()
			if len(got) != 1 || !strings.HasPrefix(got[0], "client trainees hides") {
				t.Errorf("with %s first: %q, want only a warning about trainees", clients[0].Name, got)
			}
		}
	}
}
