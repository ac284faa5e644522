package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const whoami = "POST /apis/authentication.k8s.io/v1/selfsubjectreviews"

// granted writes a configuration whose cluster is a kubeconfig's. More are credentials.
func granted(t *testing.T, kubeconfig string, more ...string) (path string) {
	t.Helper()
	dir := t.TempDir()
	path = filepath.Join(dir, "config.yaml")
	write(t, filepath.Join(dir, "token"), "very-secret")
	write(t, path, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: prod, kubeconfig: {path: "`+kubeconfig+`"}}
credentials:
- {name: broker, tokenFile: "`+filepath.Join(dir, "token")+`"}
policies:
- {name: read, rules: [{verbs: [get], apiGroups: [""], resources: [pods]}]}
clients:
- {name: alice, match: [{uid: 1001}], grants: [{cluster: prod, credential: broker, policy: read, impersonate: {user: alice}}]}
`+strings.Join(more, "\n")+`
listeners:
- {name: local, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [uid]}
`)
	return path
}

func TestRBACNamesWildcardsWhoseSubresourcesItDoesNotKnow(t *testing.T) {
	const kubevirt = `apiGroups: [subresources.kubevirt.io], resources: ["virtualmachines/*"]`
	for _, c := range []struct {
		rule, mode string
		named      bool
	}{
		{kubevirt, "constrained", true},
		{`apiGroups: ["*"], resources: ["virtualmachines/*"]`, "constrained", true},
		{kubevirt, "legacy", false}, // that role has no rules from policies
		{`apiGroups: [subresources.kubevirt.io], resources: ["virtualmachines/*", "*"]`, "constrained", false},
		{`apiGroups: [subresources.kubevirt.io], resources: [virtualmachines/start]`, "constrained", false},
		{`apiGroups: ["", apps], resources: ["pods/*", "deployments/*"]`, "constrained", false},
	} {
		file := granted(t, "/kubeconfig")
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		write(t, file, strings.Replace(string(text), `apiGroups: [""], resources: [pods]`, c.rule, 1))
		r := run(t, "kuberelay", "rbac", "--config="+file, "--credential=broker", "--subject=User:relay", "--impersonation="+c.mode)
		if r.code != 0 || strings.Contains(r.stderr, "virtualmachines/* (policy read)") != c.named || !c.named && r.stderr != "" {
			t.Errorf("%s, %s: exit code %d, standard error %q", c.rule, c.mode, r.code, r.stderr)
		}
	}
}

func TestRBACAsksTheCluster(t *testing.T) {
	for minor, constrained := range map[string]bool{"35": false, "36": true, "37+": true} {
		t.Run("1."+minor, func(t *testing.T) {
			s := fakeapi.New(t, fakeapi.Options{})
			s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"`+minor+`"}`))
			s.Handle(whoami, fakeapi.Text(201, `{"status":{"userInfo":{"username":"system:serviceaccount:kube-system:relay"}}}`))
			r := run(t, "kuberelay", "rbac", "--config", granted(t, s.Kubeconfig("probe")))
			if r.code != 0 || r.stderr != "" || strings.Contains(r.stdout, "very-secret") ||
				strings.Count(r.stdout, "  - kind: ServiceAccount\n    namespace: kube-system\n    name: relay\n") != 3 {
				t.Fatalf("%+v, want three bindings to the service account", r)
			}
			if strings.Contains(r.stdout, "impersonate-on:user-info:get") != constrained || strings.Contains(r.stdout, "WARNING") == constrained {
				t.Errorf("%s, want constrained: %v", r.stdout, constrained)
			}
		})
	}
}

func TestRBACWithoutTheCluster(t *testing.T) {
	file := granted(t, "/nonexistent/kubeconfig")
	r := run(t, "kuberelay", "rbac", "--config", file, "--credential=broker", "--impersonation=constrained", "--subject=User:relay")
	if r.code != 0 || r.stderr != "" || !strings.Contains(r.stdout, "    name: relay\n") || strings.Contains(r.stdout, "kuberelay-probes") {
		t.Errorf("%+v, want the credential's role alone", r)
	}
	r = run(t, "kuberelay", "rbac", "--config", file, "--impersonation=legacy", "--subject=User:relay", "--probe-subject=Group:probers")
	if r.code != 0 || r.stderr != "" || !strings.Contains(r.stdout, "    name: relay\n") || !strings.Contains(r.stdout, "    kind: Group\n    name: probers\n") {
		t.Errorf("%+v, want both roles", r)
	}
	r = run(t, "kuberelay", "rbac", "--config", file, "--impersonation=legacy", "--subject=User:relay")
	if r.code != 0 || !strings.HasPrefix(r.stderr, "note: the roles for health checks and discovery are left out: ") || strings.Contains(r.stdout, "kuberelay-probes") {
		t.Errorf("%+v, want a note", r)
	}
}

func TestRBACSaysWhatIsMissing(t *testing.T) {
	file := granted(t, "/nonexistent/kubeconfig")
	two := granted(t, "/nonexistent/kubeconfig", `- {name: bob, match: [{uid: 1002}], grants: [{cluster: prod, credential: broker, policy: read}]}`)
	for name, c := range map[string]struct {
		args []string
		code int
		want string
	}{
		"whether it is constrained":    {[]string{"--config", file}, 1, "(set --impersonation): "},
		"who the credential is":        {[]string{"--config", two, "--impersonation=legacy"}, 1, `who the user of credential "broker" is; name it with --subject: `},
		"no such cluster":              {[]string{"--config", file, "--cluster=dev"}, 1, `has no cluster "dev": it has prod`},
		"no such credential":           {[]string{"--config", file, "--credential=x"}, 1, `has no credential "x": it has broker`},
		"which cluster":                {[]string{"--config", configured(t, "127.0.0.1:1", "/nonexistent/cert", "")}, 1, "choose one cluster with --cluster: prod, dev"},
		"a credential without a grant": {[]string{"--config", configured(t, "127.0.0.1:1", "/nonexistent/cert", ""), "--cluster=dev", "--credential=broker"}, 1, `no grant uses credential "broker" on cluster dev`},
		"an unknown mode":              {[]string{"--impersonation=some"}, command.ExitUsage, "want auto, constrained or legacy"},
		"a subject without its kind":   {[]string{"--subject=alice"}, command.ExitUsage, `--subject "alice": want User:NAME`},
		"a timeout of nothing":         {[]string{"--timeout=0s"}, command.ExitUsage, "--timeout 0s: want more than zero"},
		"probes of a credential":       {[]string{"--credential=x", "--probe-subject=User:p"}, command.ExitUsage, "--probe-subject cannot be combined with --credential"},
	} {
		t.Run(name, func(t *testing.T) {
			if r := run(t, "kuberelay", append([]string{"rbac"}, c.args...)...); r.code != c.code || r.stdout != "" || !strings.Contains(r.stderr, c.want) {
				t.Errorf("%+v, want exit code %d and %q", r, c.code, c.want)
			}
		})
	}
}

func TestRBACWidensNoPersonsPermissionsByDefault(t *testing.T) {
	const robot, direct = "system:serviceaccount:ci:robot", "verbs: [get"
	const pods, all = `verbs: [get], apiGroups: [""], resources: [pods]`, `verbs: ["*"], apiGroups: ["*"], resources: ["*"]`
	for name, c := range map[string]struct {
		user, rule, flag, note string
		printed                bool
	}{
		"a person":                  {"bob", pods, "", `its user "bob" is not a service account`, false},
		"everything":                {robot, all, "", "would allow its user everything", false},
		"a service account":         {robot, pods, "", "without kuberelay: get on pods", true},
		"everything in a namespace": {robot, all + ", namespaces: [ci]", "", "in the namespace ci", true},
		"a named credential":        {"bob", all, "--credential=broker", "on all resources", true},
		"a named subject":           {"bob", all, "--subject=User:bob", "on all resources", true},
	} {
		t.Run(name, func(t *testing.T) {
			s := fakeapi.New(t, fakeapi.Options{})
			s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"34"}`))
			s.Handle(whoami, fakeapi.WhoAmI(c.user))
			file := granted(t, s.Kubeconfig("probe"),
				`- {name: bob, match: [{uid: 1002}], grants: [{cluster: prod, credential: broker, policy: read}]}`)
			write(t, file, strings.Replace(read(t, file), pods, c.rule, 1))
			r := run(t, "kuberelay", append(strings.Fields("rbac "+c.flag), "--config", file)...)
			role, _, probes := strings.Cut(r.stdout, "kuberelay-probes")
			if strings.Contains(role, direct) != c.printed || !strings.Contains(r.stderr, c.note) ||
				!strings.Contains(role, "resourceNames: [alice]") || !probes && c.flag == "" {
				t.Errorf("%+v", r)
			}
		})
	}
}
