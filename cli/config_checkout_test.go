package cli

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestCommandsNeedOnlyTheConfigurationFile(t *testing.T) {
	h := groupsFile(t, peopleClient("dev", `{unixGroup: developers}`, "read"))
	h.expect(0, "^yes", "can-i dev get pods")
	h.expect(0, `\ndev \(group\) +prod +read +impersonation +\{person\} +-\n`, "users list")
	const rbac = "rbac --cluster=prod "
	h.expect(1, "set --impersonation", rbac)
	h.expect(1, "name it with --subject", rbac+"--impersonation=legacy")
	h.expect(0, "name it with --probe-subject", rbac+"--impersonation=legacy --subject=User:broker")
	h.expect(0, `(?s)name: "?prober`, rbac+"--impersonation=legacy --subject=User:broker --probe-subject=User:prober")
}

func TestPermissionsThatDependOnTheHostNeedItsFile(t *testing.T) {
	h := groupsFile(t, peopleClient("dev", `{unixGroup: "dev-{host}"}`, "read"))
	for command, code := range map[string]int{"can-i dev get pods": 2, "users list": 1, "rbac --cluster=prod": 1} {
		h.expect(code, `config.yaml:22: clients\[0\]: has \{host\} .* put a host's host.yaml beside`, command)
	}
	write(t, h.dir+"/host.yaml", "{name: one, address: 192.0.2.7}")
	h.expect(0, "yes", "can-i --cluster=prod --as=ann --as-group=dev-one get pods")
}

func TestUsersListAsJSON(t *testing.T) {
	h := groupsFile(t,
		peopleClient("dev", `{unixGroup: developers}, {oidc: {issuer: corp, claims: {groups: eng}}}`, "read"),
		`- {name: second, match: [{unixUser: ann}], grants: [{cluster: prod, credential: broker, policy: all, onRequest: {maxFor: 1h, approvals: 0}}]}`)
	const want = `{"users": [
{"name": "dev", "kind": "group", "client": "dev", "groups": ["developers", "eng"], "cluster": "prod", "policy": "read",
 "onRequest": false, "refused": false, "credential": "broker", "impersonation": true, "kubernetesUser": "{person}"},
{"name": "ann", "kind": "user", "client": "second", "cluster": "prod", "policy": "all",
 "onRequest": true, "refused": false, "credential": "broker", "impersonation": false}]}`
	decode := func(text string) (value any) {
		if err := json.Unmarshal([]byte(text), &value); err != nil {
			t.Fatal(err)
		}
		return value
	}
	if diff := cmp.Diff(decode(want), decode(h.expect(0, "", "users list --output=json"))); diff != "" {
		t.Error(diff)
	}
	h.expect(2, "want table or json", "users list -o yaml")

	empty := groupsFile(t, "  []")
	empty.expect(0, `"users": \[\]`, "users list -o json")
	empty.expect(0, "There are no users", "users list")
}

func TestUsersListHasEveryClient(t *testing.T) {
	h := groupsFile(t, `- {name: cron, match: [{uid: 5}]}`, `- {name: job, match: [{oidc: {issuer: corp, claims: {sub: "7"}}}]}`)
	h.expect(0, `\ncron \(other\) .*\njob \(other\) `, "users list")
	h.expect(0, `"name": "cron",\s+"kind": "other"`, "users list -o json")
}

func TestCheckAgainstAnEarlierFile(t *testing.T) {
	h := groupsFile(t, peopleClient("dev", `{unixGroup: dev}`, "all"))
	text := read(t, h.dir+"/config.yaml")
	old := h.dir + "/old.yaml"
	check := "check --file-only --against=" + old
	h.expect(1, "--against: .*old.yaml", check)
	h.expect(2, "--against is empty", "check --file-only --against=")
	h.expect(2, "cannot be combined", check+" --against-running")

	write(t, old, text)
	h.expect(0, "config.yaml changes nobody's permissions", check)
	write(t, old, strings.Replace(text, "policy: all", "policy: read", 1))
	h.expect(0, `config.yaml changes permissions:\n  dev: may now .* at cluster prod`, check)
	write(t, old, strings.Replace(text, "unixGroup: dev", "unixGroup: other", 1))
	h.expect(0, `can affect access:\n  client dev \(match\)`, check)
	write(t, old, strings.Replace(text, "policy: all", "policy: none", 1))
	h.expect(1, `(?s)--against: 1 problem in .*old.yaml:22: clients\[0\].grants\[0\].policy`, check)

	// Only the earlier file needs a loopback address as the example.
	write(t, old, strings.Replace(text, "listeners:\n", `admin: {address: "{address}:9801"}`+"\nlisteners:\n", 1))
	h.expect(0, "changes nobody's permissions", check)

	write(t, old, text)
	open := `listeners:` + "\n" + `- {name: open, address: "{address}:9000", mode: single, cluster: prod}` + "\n"
	write(t, h.dir+"/config.yaml", strings.Replace(text, "listeners:\n", open, 1))
	h.expect(0, `anyone who reaches \{address\}:9000: may now use`, check)
}
