package cli

import (
	"strings"
	"testing"
)

func TestCanI(t *testing.T) {
	file := granted(t, "/nonexistent/kubeconfig",
		`- {name: dev, people: {}, match: [{unixGroup: dev}], grants: [{cluster: prod, credential: broker, policy: read, impersonate: {user: "{person}"}}]}`,
		`- {name: erin, match: [{uid: 1005}], grants: [{cluster: prod, credential: broker, policy: read, onRequest: {maxFor: 1h, approvals: 0}}]}`,
		`- {name: frank, match: [{uid: 1006}], grants: [{cluster: prod, credential: broker, policy: read, onRequest: {maxFor: 1h, approvals: 0}}, {cluster: prod, credential: broker, policy: read}]}`,
		`- {name: gina, match: [{uid: 1007}], grants: [{cluster: prod, credential: broker, policy: read, impersonate: {user: gina}, listNamespaces: allowed}]}`,
		`- {name: nobody, match: [{uid: 1003}]}`)
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"what a rule allows":      {[]string{"alice", "get", "pods", "-n", "team-a"}, 0, "yes - rules[0] of policy \"read\" allows get on pods in namespace \"team-a\"\nThe RBAC of cluster prod must allow it as well, for alice.\n"},
		"one of them":             {[]string{"alice", "get", "pods/web-0"}, 0, "yes - rules[0]"},
		"a person":                {[]string{"dev/ann", "get", "pods"}, 0, "as well, for ann."},
		"all people of a client":  {[]string{"dev", "get", "pods"}, 0, "as well, for each person."},
		"a path of a resource":    {[]string{"alice", "get", "/api/v1/secrets"}, 1, "list on secrets"},
		"the singular":            {[]string{"alice", "get", "pod"}, 1, "did you mean pods?"},
		"what none allows":        {[]string{"alice", "delete", "pods"}, 1, "no - no rule of policy \"read\" allows delete on pods\n"},
		"a shell":                 {[]string{"alice", "create", "pods/web-0", "--subresource=exec"}, 1, "no - "},
		"a path":                  {[]string{"alice", "get", "/version"}, 1, "no - "},
		"another group":           {[]string{"alice", "get", "pods.metrics.k8s.io"}, 1, "no - "},
		"what can be requested":   {[]string{"erin", "get", "pods"}, 1, "no - the client has nothing on the cluster without a request\nThe client can request it for a time: kuberelay request read\n"},
		"what nobody can request": {[]string{"erin", "delete", "pods"}, 1, "without a request\n"},
		"what it has as well":     {[]string{"frank", "get", "pods"}, 0, "yes - "},
		"one's own namespaces":    {[]string{"gina", "list", "namespaces"}, 0, "names\nThe RBAC of cluster prod must allow it as well, for the user of credential broker."},
		"a client without grants": {[]string{"nobody", "get", "pods"}, 2, "client nobody has no grant"},
		"an unknown client":       {[]string{"carol", "get", "pods"}, 2, `has no client "carol"`},
		"a person of a program":   {[]string{"alice/ann", "get", "pods"}, 2, "omit /ann"},
		"another cluster":         {[]string{"alice", "get", "pods", "--cluster=dev"}, 2, "only for prod"},
		"an unknown verb":         {[]string{"alice", "read", "pods"}, 2, "the verbs are get, list"},
		"too little":              {[]string{"alice", "get"}, 2, "such as alice get pods"},
	} {
		t.Run(name, func(t *testing.T) {
			r := run(t, "kuberelay", append([]string{"can-i", "--config", file}, c.args...)...)
			if r.code != c.code || !strings.Contains(r.stdout+r.stderr, c.want) {
				t.Errorf("%+v, want exit code %d and %q", r, c.code, c.want)
			}
		})
	}
}
