package cli

import (
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// emptyCluster returns the flag with an administrator's kubeconfig for a cluster without kuberelay.
func emptyCluster(t *testing.T, uid string) string {
	return allowInit(fakeapi.New(t, fakeapi.Options{UID: uid}))
}

// allowInit makes a server accept what init creates, and returns the flag with its kubeconfig.
func allowInit(s *fakeapi.Server) string {
	const accounts = "POST /api/v1/namespaces/kube-system/serviceaccounts"
	s.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"37"}`))
	s.Handle(accounts, fakeapi.Text(201, "{}"))
	s.Handle(accounts+"/kuberelay/token", fakeapi.Text(201, `{"status":{"token":"t","expirationTimestamp":"2999-01-01T00:00:00Z"}}`))
	return "--kubeconfig=" + s.Kubeconfig("admin")
}

func expectRun(t *testing.T, code int, stderr string, args ...string) result {
	t.Helper()
	r := run(t, "kuberelay", args...)
	if r.code != code || !strings.Contains(r.stderr, stderr) {
		t.Fatalf("%q: exit code %d and %q, want %d and %q", args, r.code, r.stderr, code, stderr)
	}
	return r
}

// serveTeam sets up prod for two groups, staging for the second group, and secret for nobody, and
// serves them at free ports. It returns the URLs of prod and staging, and the flag that init printed.
func serveTeam(t *testing.T, p *person) (prod, staging, hash string) {
	dir, authority := filepath.Join(t.TempDir(), "k"), filepath.Join(p.home, "issuer.crt")
	write(t, authority, string(p.issuer.Authority()))
	file, prodAdmin := filepath.Join(dir, "config.yaml"), emptyCluster(t, "prod")
	initTeam := []string{"init", prodAdmin, "--dir=" + dir, "--issuer=" + p.issuer.URL, "--client-id=kuberelay", "--groups=engineering,data"}
	expectRun(t, 1, "add --issuer-certificate-authority", initTeam...)
	if _, err := os.Stat(dir); err == nil {
		t.Error("init has left files, although the issuer cannot be verified")
	}
	r := expectRun(t, 0, "kuberelay login https://127.0.0.1:8443 --authority-sha256=", append(initTeam, "--issuer-certificate-authority="+authority)...)
	hash = regexp.MustCompile(`--authority-sha256=\w+`).FindString(r.stderr)

	add := func(code int, stderr string, args ...string) result {
		t.Helper()
		return expectRun(t, code, stderr, append([]string{"clusters", "add", "--config=" + file}, args...)...)
	}
	add(2, "needs --grants-like", "staging", "--cluster-role=view")
	add(2, "want a port up to", "staging", "--port=70000")
	add(2, "want NAMESPACE/NAME", "staging", "--service-account=x")
	add(1, "already served as the cluster prod", "staging", prodAdmin)
	if r := add(0, hash, "staging", emptyCluster(t, "staging"), "--grants-like=prod"); !strings.Contains(r.stdout, "name: kuberelay:staging:") {
		t.Errorf("the roles: %s", r.stdout)
	}
	add(0, "Nobody has a grant", "secret", emptyCluster(t, "secret"))

	cfg, err := config.Check(file)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Admin, cfg.Clients[0].Grants = admin.Config{}, cfg.Clients[0].Grants[:1]
	cfg.Listeners = slices.DeleteFunc(cfg.Listeners, func(l config.Listener) bool { return l.TLS == nil })
	for i := range cfg.Listeners {
		cfg.Listeners[i].Address = "127.0.0.1:0"
	}
	d := testdaemon.NewDaemon(t, cfg)
	if err := d.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return "https://" + d.Addr("kubectl").String(), "https://" + d.Addr("kubectl-staging").String(), hash
}

func TestOneCommandGivesAPersonTheirContexts(t *testing.T) {
	p := newPerson(t)
	p.issuer.Claims = func(c map[string]any) { c["email_verified"], c["groups"] = true, []string{"engineering", "data"} }
	prod, staging, hash := serveTeam(t, p)
	file := filepath.Join(p.home, "config")
	write(t, file, "{current-context: prod, contexts: [{name: prod, context: {cluster: mine}}]}")
	login := func(typed string, args ...string) result {
		cmd := p.command("", append([]string{"login"}, args...)...)
		cmd.Stdin = strings.NewReader(typed)
		return execute(t, cmd)
	}
	before := read(t, file)
	for _, c := range []struct {
		typed, want string
		args        []string
	}{
		{"y\n", "add --authority-sha256", []string{prod}},
		{"y\n", "no certificate authority with that hash", []string{prod, "--authority-sha256=" + strings.Repeat("0", 64)}},
		{"y\n", "64 hexadecimal digits", []string{prod, "--authority-sha256="}},
		{"y\n", "does not begin with https://", []string{"http://host"}},
		{"y\n", "URL is missing", []string{hash}},
		{"y\n", "wants another login than the flags say", []string{prod, hash, "--issuer=" + p.issuer.URL, "--client-id=other"}},
		{"\n", "not confirmed", []string{prod, hash}},
		{"", "add --issuer=" + p.issuer.URL + " --client-id=kuberelay", []string{prod, hash, "--client-id=kuberelay"}},
	} {
		if r := login(c.typed, c.args...); r.code == 0 || !strings.Contains(r.stderr, c.want) || read(t, file) != before || p.issuer.Calls("/device") > 0 {
			t.Fatalf("%q: %+v, want %q, no login and no change", c.args, r, c.want)
		}
	}

	_, port, _ := net.SplitHostPort(strings.TrimPrefix(prod, "https://"))
	contexts := "prod@127.0.0.1:" + port + ", staging\nThe current context is still prod."
	for _, r := range []result{login("y\n", prod, hash, "--callback-port=8000"), login("", strings.TrimPrefix(prod, "https://"))} {
		if r.code != 0 || !strings.Contains(r.stdout, contexts) || strings.Contains(r.stdout+r.stderr, "eyJ") {
			t.Fatalf("%+v, want %q", r, contexts)
		}
	}
	if n := p.issuer.Calls("/device"); n != 1 {
		t.Errorf("%d logins, want the saved one to be used", n)
	}
	k, err := clientcmd.LoadFromFile(file)
	if err != nil {
		t.Fatal(err)
	}
	exec := k.AuthInfos[k.Contexts["staging"].AuthInfo].Exec
	if k.Clusters[k.Contexts["staging"].Cluster].Server != staging+"/clusters/staging" || k.Contexts["prod"].Cluster != "mine" || !filepath.IsAbs(exec.Command) || !slices.Contains(exec.Args, "--callback-port=8000") {
		t.Errorf("the kubeconfig:\n%s", read(t, file))
	}
	if r := execute(t, p.command(withNobody, exec.Args...)); r.code != 0 {
		t.Errorf("kubectl finds no login: %+v", r)
	}
	p.token(withNobody) // although the current context is another one

	// Another host gets the saved token only after it was confirmed, too.
	if r := login("", staging, hash); r.code == 0 || !strings.Contains(r.stderr, "host:       "+staging) {
		t.Errorf("without a confirmation: %+v", r)
	}
	if r := login("", staging, hash, "--issuer="+p.issuer.URL, "--client-id=kuberelay"); r.code != 0 {
		t.Errorf("with flags that match: %+v", r)
	}

	p.issuer.Claims = func(c map[string]any) { c["email_verified"], c["groups"] = true, []string{"engineering"} }
	if r := login("", prod); !strings.Contains(r.stdout, "no longer yours: staging") {
		t.Errorf("after a change of groups: %+v", r)
	}
}
