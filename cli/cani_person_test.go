package cli

import (
	"strings"
	"testing"
)

// groupsFile writes a configuration with the clusters prod and staging, the policies read and all, and the clients.
// None of the files that it names exists.
func groupsFile(t *testing.T, clients ...string) issuingHost {
	t.Helper()
	h := issuingHost{t, t.TempDir()}
	text := `apiVersion: kuberelay/v1alpha1
kind: Configuration
hostFile: "DIR/absent/host.yaml"
clusters:
- {name: prod, kubeconfig: {path: "DIR/prod"}}
- {name: staging, kubeconfig: {path: "DIR/staging"}}
credentials:
- {name: broker, tokenFile: "DIR/{host}/token"}
policies:
- {name: read, rules: [{verbs: [get, list], apiGroups: [""], resources: [pods]}]}
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
issuers:
- {name: corp, url: "https://login.example.org", audience: kuberelay, caFile: "DIR/issuer.crt"}
listeners:
- name: tls
  address: "{address}:8443"
  mode: shared
  identify: [certificate, oidc]
  tls: {certFile: "DIR/tls.crt", keyFile: "DIR/tls.key", clientCAFile: "DIR/ca.crt"}
- {name: local, address: "127.0.0.1:8001", mode: shared, identify: [uid]}
clients:
` + strings.Join(clients, "\n") + "\n"
	write(t, h.dir+"/config.yaml", strings.ReplaceAll(text, "DIR", h.dir))
	return h
}

// peopleClient returns a client whose people have a policy at prod.
func peopleClient(name, match, policy string) string {
	return `- {name: ` + name + `, people: {claim: email}, match: [` + match + `], grants: [` +
		`{cluster: prod, credential: broker, policy: ` + policy + `, impersonate: {user: "{person}"}}]}`
}

func TestCanIForAPerson(t *testing.T) {
	h := groupsFile(t,
		peopleClient("dev", `{unixGroup: dev}, {oidc: {issuer: corp, claims: {groups: dev}}}`, "read"),
		peopleClient("ops", `{unixGroup: ops}, {oidc: {issuer: corp, claims: {groups: ops}}}`, "all"),
		`- {name: bob, match: [{unixUser: bob}], grants: [{cluster: prod, credential: broker, policy: read, impersonate: {user: bob}}]}`,
		`- {name: old, match: [{uid: 1500}], grants: [{cluster: prod, credential: broker, policy: all, impersonate: {user: deploy}}]}`)
	for _, c := range []struct {
		arguments string
		code      int
		want      string
	}{
		{"--as=ann --as-group=ops", 0, `yes - .*"all".*\n.*for ann.\nClient ops/ann applies, as a Unix user, or with an ID token of https://login`},
		{"--as=ann --as-group=ops --as-group=dev", 1, `no - .*"read".*\nClient dev/ann applies.*\n.*do not count: ops/ann\.`},
		{"--as=ann --as-group=guests", 1, `none of the clients .*\(old\).*\nno - no client matches ann`},
		{"--as=old", 1, `(?s)To ask for the client old, .*no client matches old`},
		{"--as=ann --as-uid=1500", 0, `^yes - .*\n.*\nClient old applies`},
		{"--as=bob --as-group=ops", 2, `(?s)depends on how bob authenticates.*no - .*Client bob applies.*yes - .*Client ops/bob applies`},
		{"--as=deploy --as-group=ops", 2, `no - the user name "deploy" is reserved`},
		{"--as=system:ann --as-group=ops", 1, `no - .* reserved for Kubernetes\nNo client applies as a Unix user`},
		{"--as=ann --as-group=ops --cluster=staging", 1, "no - client ops has no grant for cluster staging"},
		{"--as=ann --cluster=", 2, "add --cluster, one of prod, staging"},
		{"--as=ann --cluster=test", 2, `has no cluster "test"`},
		{"--as-group=ops", 2, "name the person with --as"},
		{"--as=ann ops", 2, "but no client"},
		{"ops/ann", 0, "Another client may take precedence"},
	} {
		h.expect(c.code, c.want, "can-i --cluster=prod "+c.arguments+" delete pods")
	}
}
