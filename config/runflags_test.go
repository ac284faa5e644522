package config

import (
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func applied(t *testing.T, f RunFlags, as string) (*Configuration, error) {
	t.Helper()
	c, _, err := DefaultProxyFlags().Configuration(Connection{Load: func() (*rest.Config, error) {
		return &rest.Config{Host: "https://127.0.0.1:6443", Impersonate: rest.ImpersonationConfig{UserName: as}}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	return c, f.Apply(c, ListenerTLS{CertFile: "tls.crt", KeyFile: "tls.key"}, strings.Repeat("ab", 32))
}

func TestRunFlagsNarrow(t *testing.T) {
	rules := filepath.Join(t.TempDir(), "rules.yaml")
	write(t, rules, `rules: [{verbs: [get, delete], apiGroups: [""], resources: [pods]}]`)
	readOnly, shop := RunFlags{ReadOnly: true}, RunFlags{OnlyNamespaces: []string{"shop", "shop-*"}}
	every := RunFlags{ReadOnly: true, OnlyNamespaces: []string{"shop"}, Rules: rules}
	plan, secrets := RunFlags{ReadOnly: true, AllowDryRun: true}, RunFlags{ReadOnly: true, AllowSecrets: true}
	const in, stream = "/api/v1/namespaces/", "/apis/image.openshift.io/v1/namespaces/shop/imagestreams/web"
	for _, tc := range []struct {
		flags              RunFlags
		request, refusedBy string
	}{
		{RunFlags{}, "DELETE " + in + "shop/secrets/db", ""},
		{RunFlags{}, "GET /metrics", ""},
		{RunFlags{ReadOnly: true}, "GET /readyz/etcd", ""},
		{RunFlags{ReadOnly: true}, "GET /livez/ping", ""},
		{readOnly, "GET /api/v1/nodes", ""},
		{readOnly, "GET " + in + "shop/pods/web/log", ""},
		{readOnly, "POST /apis/authorization.k8s.io/v1/selfsubjectaccessreviews", ""},
		{readOnly, "GET /api/v1/watch/secrets", "--read-only"},
		{readOnly, "GET " + stream, ""},
		{readOnly, "GET " + stream + "/secrets", "--read-only"},
		{plan, "GET " + stream + "/secrets?dryRun=All", "--read-only"},
		{secrets, "GET " + stream + "/secrets", ""},
		{readOnly, "GET " + in + "shop/pods/web/exec", "--read-only"},
		{readOnly, "GET /api/v1/nodes/one/proxy/pods", "--read-only"},
		{readOnly, "POST " + in + "shop/serviceaccounts/default/token", "--read-only"},
		{readOnly, "GET /clusters/prod/api/v1/secrets", "--read-only"},
		{readOnly, "POST " + in + "shop/pods?dryRun=All", "--read-only"},
		{plan, "POST " + in + "shop/pods?dryRun=All", ""},
		{plan, "POST " + in + "shop/pods", "--read-only"},
		{plan, "PATCH " + in + "shop/secrets/db?dryRun=All", "--read-only"},
		{plan, "DELETE " + in + "shop/secrets/db?dryRun=All", "--read-only"},
		{secrets, "GET " + in + "shop/secrets/db", ""},
		{secrets, "PATCH " + in + "shop/secrets/db?dryRun=All", "--read-only"},
		{RunFlags{ReadOnly: true, AllowDryRun: true, AllowSecrets: true}, "PATCH " + in + "shop/secrets/db?dryRun=All", ""},
		{RunFlags{ReadOnly: true, AllowDryRun: true, OnlyNamespaces: []string{"shop"}}, "POST " + in + "bank/pods?dryRun=All", "--only-namespaces=shop"},
		{shop, "POST /api/v1/namespaces", ""},
		{RunFlags{OnlyNamespaces: []string{"shop-*"}}, "POST /api/v1/namespaces", "--only-namespaces=shop-*"},
		{shop, "DELETE " + in + "shop-eu/pods/web", ""},
		{shop, "GET " + in + "shopping/pods", "--only-namespaces=shop,shop-*"},
		{shop, "GET /api/v1/nodes", "--only-namespaces=shop,shop-*"},
		{shop, "GET /k8s/clusters/local/api/v1/pods", "--only-namespaces=shop,shop-*"},
		{every, "GET /apis/apps/v1", ""},
		{every, "GET " + in + "shop/pods/web", ""},
		{every, "DELETE " + in + "shop/pods/web", "--read-only"},
		{every, "GET " + in + "bank/pods/web", "--only-namespaces=shop"},
		{every, "GET " + in + "shop/services/web", "--rules=" + rules},
	} {
		c, err := applied(t, tc.flags, "")
		if err != nil {
			t.Fatal(err)
		}
		p, err := policy.Compile(c.Policies[0])
		if err != nil {
			t.Fatal(err)
		}
		method, path, _ := strings.Cut(tc.request, " ")
		path, query, _ := strings.Cut(path, "?")
		r, err := policy.Parse(method, path, query, false)
		if err != nil {
			t.Fatal(err)
		}
		if d := p.Decide(&r); d.Allowed != (tc.refusedBy == "") || !d.Allowed && !strings.HasPrefix(d.Reason(), tc.refusedBy+" refuses ") {
			t.Errorf("%+v: %s", tc, d.Reason())
		}
	}
}

func TestOnlyARunThatIsNotNarrowedMayImpersonate(t *testing.T) {
	for _, tc := range []struct {
		flags RunFlags
		as    string
		want  bool
	}{
		{RunFlags{AuditLog: filepath.Join(t.TempDir(), "audit")}, "", true},
		{RunFlags{}, "alice", false},
		{RunFlags{ReadOnly: true}, "", false},
		{RunFlags{OnlyNamespaces: []string{"shop"}}, "", false},
	} {
		if c, err := applied(t, tc.flags, tc.as); err != nil || c.Clients[0].AllowImpersonation.Anyone != tc.want {
			t.Errorf("%+v: %v, %+v", tc, err, c.Clients)
		}
	}
}

func TestRulesFiles(t *testing.T) {
	const good, bad = `{verbs: [get], apiGroups: [""], resources: [pods]}`, `{verbs: [gte], apiGroups: [""], resources: [pods]}`
	file := filepath.Join(t.TempDir(), "rules.yaml")
	for text, want := range map[string]string{
		"name: agent\nrules:\n- " + good:                 "",
		"---\nrules:\n- " + good:                         "",
		"# for agents\n---\n- " + good:                   "",
		"\ufeff# saved on Windows\r\n- " + good + "\r\n": "",
		"- &a " + good + "\n- *a\n---\n":                 "",
		"[" + good + "]":                                 "",
		"rules:\n- " + good + "\n- " + bad:               `:3: rules[1].verbs[0]: unknown verb "gte"`,
		"- " + good + "\n- " + bad:                       `:2: rules[1].verbs[0]: unknown verb "gte"`,
		"- {verbs: [get], resource: [pods]}":             ":1: rules[0].resource",
		"[]":                                             ":1: rules: is empty",
		"":                                               ":1: is empty",
	} {
		write(t, file, text)
		if _, err := applied(t, RunFlags{Rules: file}, ""); (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), "--rules="+file+want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestAFileOfRulesGetsTheWarningsOfAPolicy(t *testing.T) {
	file := filepath.Join(t.TempDir(), "rules.yaml")
	for except, want := range map[string]string{
		"[delete]":                   "--rules=" + file + ": rules[0]: excepts delete, but deletecollection does the same: except that as well",
		"[delete, deletecollection]": "",
	} {
		write(t, file, `- {verbs: ["*"], apiGroups: ["*"], resources: ["*"], except: [{verbs: `+except+`}]}`)
		flags := RunFlags{ReadOnly: true, Rules: file}
		c, err := applied(t, flags, "")
		if got := strings.Join(flags.Warnings(c), "\n"); err != nil || got != want {
			t.Errorf("except %s: %v, warnings %q, want %q", except, err, got, want)
		}
	}
}

func TestBadRunFlagsAreNamed(t *testing.T) {
	dir := t.TempDir()
	for want, flags := range map[string]RunFlags{
		"--only-namespaces: ":               {OnlyNamespaces: []string{"shop", "Shop/1"}},
		"--rules: open ":                    {Rules: filepath.Join(dir, "absent")},
		"--rules: read ":                    {Rules: dir},
		`--audit-log: "-": standard output`: {AuditLog: "-"},
		"--audit-log: ":                     {AuditLog: filepath.Join(dir, "absent", "audit")},
	} {
		if _, err := applied(t, flags, ""); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", flags, err, want)
		}
	}
}
