package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/filechange"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const (
	adminToken = "canary-of-the-administrator"
	accounts   = "/api/v1/namespaces/kube-system/serviceaccounts"
	account    = accounts + "/kuberelay"
	secrets    = "/api/v1/namespaces/kube-system/secrets"
)

// host is an empty directory, and a cluster that allows everything.
type host struct {
	Options
	api     *fakeapi.Server
	admin   *api.Config
	root    string
	printed string
}

func newHost(t *testing.T) *host {
	t.Helper()
	h := &host{api: fakeapi.New(t, fakeapi.Options{}), root: t.TempDir()}
	h.api.Handle("GET /version", fakeapi.Text(200, `{"major":"1","minor":"37"}`))
	h.api.Handle("GET /apis/rbac.authorization.k8s.io/v1/clusterroles/view", fakeapi.Text(200, "{}"))
	h.api.Handle("POST "+accounts, fakeapi.Token(adminToken, fakeapi.Text(201, "{}")))
	h.api.Handle("DELETE "+account, fakeapi.Text(200, "{}"))
	h.tokenFor(Lifetime)
	authority := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(authority, h.api.CAPEM, 0o600); err != nil {
		t.Fatal(err)
	}
	h.admin = &api.Config{
		Clusters:  map[string]*api.Cluster{"c": {Server: h.api.URL, CertificateAuthority: authority}},
		AuthInfos: map[string]*api.AuthInfo{"u": {Token: adminToken}},
		Contexts:  map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}}, CurrentContext: "c",
	}
	in := func(dir string) string { return filepath.Join(h.root, dir) }
	h.Options = Options{
		Name: "prod", Users: []string{"alice", "bob"}, Policy: "read-only", ClusterRole: "view", Namespace: "kube-system", ServiceAccount: "kuberelay",
		Layout:     Layout{Config: in("etc/k"), Run: in("r"), Log: in("log"), State: in("lib")},
		ForClients: func(*config.Configuration) ([]byte, error) { return []byte("# for clients"), nil },
		Print:      func(text []byte) error { h.printed = string(text); return nil },
	}
	return h
}

func (h *host) tokenFor(d time.Duration) {
	h.api.Handle("POST "+account+"/token", fakeapi.Text(201, fmt.Sprintf(`{"status":{"token":"new","expirationTimestamp":%q}}`, time.Now().Add(d).Format(time.RFC3339))))
}

func (h *host) run(t *testing.T) (Result, error) {
	h.Admin = clientcmd.NewDefaultClientConfig(*h.admin, nil)
	return Run(t.Context(), h.Options)
}

// files returns the content of all files, and "" for directories.
func (h *host) files(t *testing.T) map[string]string { return filesIn(t, h.root) }

func filesIn(t *testing.T, root string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	if err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		content, _ := os.ReadFile(path)
		all[path] = string(content)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

func TestSetUpWorksAndHasNothingOfTheAdministrator(t *testing.T) {
	for policy, allows := range map[string]bool{"read-only": false, "everything": true} {
		h := newHost(t)
		h.Policy = policy
		r, err := h.run(t)
		if err != nil || r.Secret != "" || len(h.api.Requests("POST "+secrets)) > 0 {
			t.Fatalf("%+v, %v", r, err)
		}
		cfg, err := config.Load(r.Config)
		if err != nil {
			t.Fatal(err)
		}
		if w := cfg.Warnings(time.Now()); len(w) > 0 || len(cfg.Clients) != 2 || cfg.Clients[1].Grants[0].Impersonate.User != "bob" {
			t.Errorf("warnings %q, clients %+v", w, cfg.Clients)
		}
		files := h.files(t)
		for path, content := range files {
			if strings.Contains(content, adminToken) {
				t.Errorf("%s has the administrator's token", path)
			}
		}
		if files[r.Token] != "new" || files[r.ClientKubeconfig] != "# for clients" {
			t.Errorf("files: %q", files)
		}
		if !strings.Contains(h.printed, "resourceNames: [alice, bob]") || !strings.Contains(h.printed, "name: kuberelay-users:prod:view:kube-system.kuberelay\n") ||
			strings.Contains(h.printed, "user-info:delete") != allows || strings.Contains(h.printed, "WARNING") {
			t.Errorf("%s: printed\n%s", policy, h.printed)
		}
	}
}

func TestANamedServiceAccountIsShared(t *testing.T) {
	h := newHost(t)
	h.api.Handle("POST "+accounts, fakeapi.Text(409, "{}"))
	h.api.Handle("GET "+account, fakeapi.Text(200, `{"metadata":{"labels":{"a":"b","app.kubernetes.io/managed-by":"kuberelay"}}}`))
	h.Layout.Owner = &filechange.Owner{UID: os.Getuid(), GID: os.Getgid()}
	if r, err := h.run(t); err != nil || !strings.Contains(strings.Join(r.Warnings, ""), "replace its roles") {
		t.Errorf("%+v, %v", r, err)
	}
}

func TestTwoInstallationsHaveNoObjectInCommon(t *testing.T) {
	first, second := newHost(t), newHost(t)
	second.NewAccount = true
	second.api.Handle("GET "+account, fakeapi.Text(200, "{}"))
	second.api.Handle("GET "+account+"-2", fakeapi.Text(404, "{}"))
	second.api.Handle("POST "+account+"-2/token", fakeapi.Text(201, `{"status":{"token":"new","expirationTimestamp":"2999-01-01T00:00:00Z"}}`))
	names := make(map[string]*host)
	for _, h := range []*host{first, second} {
		if _, err := h.run(t); err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`name: kuberelay.*`).FindAllString(h.printed, -1) {
			if other := names[name]; other != nil && other != h {
				t.Errorf("both have %s", name)
			}
			names[name] = h
		}
	}
	if names["name: kuberelay-2"] != second || names["name: kuberelay-probes:kube-system.kuberelay"] != first {
		t.Errorf("the names are %v", slices.Sorted(maps.Keys(names)))
	}
}

func TestAShortenedTokenIsReplacedByOneThatLasts(t *testing.T) {
	defer func(old time.Duration) { secretWait = old }(secretWait)
	const created, filled = `{"metadata":{"name":"s"}}`, `{"data":{"token":"bGFzdGluZw=="}}`
	for name, c := range map[string]struct {
		create         int
		read           string
		wait           time.Duration
		print          error
		token, warning string
		deletes        int // the Secret
	}{
		"the Secret gets a token":   {create: 201, read: filled, wait: 20 * time.Second, token: "lasting"},
		"nothing fills the Secret":  {create: 201, read: created, wait: time.Millisecond, token: "new", warning: "kube-controller-manager", deletes: 1},
		"Secrets are not permitted": {create: 403, wait: time.Millisecond, token: "new", warning: "cannot create a Secret"},
		"a later step fails":        {create: 201, read: filled, wait: 20 * time.Second, print: errors.New("broken pipe"), deletes: 1},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost(t)
			secretWait = c.wait
			h.tokenFor(time.Hour)
			h.api.Handle("POST "+secrets, fakeapi.Text(c.create, created))
			h.api.Handle("GET "+secrets+"/s", fakeapi.Text(200, c.read))
			h.api.Handle("DELETE "+secrets+"/s", fakeapi.Text(200, "{}"))
			h.Print = func([]byte) error { return c.print }
			r, err := h.run(t)
			if deletes := len(h.api.Requests("DELETE " + secrets + "/s")); !errors.Is(err, c.print) || h.files(t)[r.Token] != c.token || deletes != c.deletes {
				t.Fatalf("%v; the token is %q, and the Secret was deleted %d times", err, h.files(t)[r.Token], deletes)
			}
			if lasts := c.warning == ""; r.Expires.IsZero() != lasts || (r.Secret == "s") != lasts || !strings.Contains(strings.Join(r.Warnings, ""), c.warning) {
				t.Errorf("%+v", r)
			}
		})
	}
}

func TestAFailureLeavesNothing(t *testing.T) {
	answers := func(route string, code int, body string) func(*host) {
		return func(h *host) { h.api.Handle(route, fakeapi.Text(code, body)) }
	}
	for want, c := range map[string]struct {
		arrange func(*host)
		deletes int // the service account
	}{
		"who may create serviceaccounts":     {answers("POST "+accounts, 403, `{"message":"no"}`), 0},
		"cannot request a token of":          {answers("POST "+account+"/token", 403, "{}"), 1},
		"refuses the new token (401)":        {answers("GET /api", 401, ""), 1},
		"contains no token":                  {answers("POST "+account+"/token", 201, "{}"), 1},
		"refuses the kubeconfig's credentia": {answers("GET /version", 401, ""), 0},
		`has no ClusterRole "view"`:          {answers("GET /apis/rbac.authorization.k8s.io/v1/clusterroles/view", 404, ""), 0},
		"is not kuberelay's": {func(h *host) {
			answers("POST "+accounts, 409, "{}")(h)
			answers("GET "+account, 200, "{}")(h)
		}, 0},
		"kubectl delete serviceaccount kuberelay": {func(h *host) {
			answers("POST "+account+"/token", 500, "")(h)
			answers("DELETE "+account, 403, "")(h)
		}, 1},
		"is not this machine's":        {func(h *host) { h.Host = "192.0.2.1" }, 0},
		"cannot reach the cluster":     {func(h *host) { h.admin.Clusters["c"].TLSServerName = "another" }, 0},
		"does not verify its server":   {func(h *host) { h.admin.Clusters["c"].InsecureSkipTLSVerify = true }, 0},
		"no current context":           {func(h *host) { h.Context, h.admin.CurrentContext = "", "" }, 0},
		`has no context "none"`:        {func(h *host) { h.Context = "none" }, 0},
		`context "c": invalid config`:  {func(h *host) { h.admin.Clusters["c"].CertificateAuthority += "-missing" }, 0},
		"invalid configuration: ":      {func(h *host) { h.Users = []string{"a\"}]\nstateFile: x"} }, 0},
		"broken pipe":                  {func(h *host) { h.Print = func([]byte) error { return errors.New("broken pipe") } }, 1},
		"tls.key exists":               {func(h *host) { h.Layout.Config = h.root; _ = os.WriteFile(h.root+"/tls.key", []byte("mine"), 0o600) }, 0},
		"choose another directory wit": {func(h *host) { _ = os.WriteFile(h.root+"/log", nil, 0o600); h.Layout.Log += "/below" }, 0},
		"would not start": {func(h *host) {
			_ = os.Mkdir(h.Layout.Log, 0o700)
			_ = os.Symlink("state.json", h.Layout.Log+"/state.json")
			h.Layout.State = h.Layout.Log
		}, 1},
	} {
		t.Run(want[:10], func(t *testing.T) {
			h := newHost(t)
			c.arrange(h)
			before := h.files(t)
			if _, err := h.run(t); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), adminToken) {
				t.Errorf("got %v, want %s", err, want)
			}
			if after := h.files(t); fmt.Sprint(after) != fmt.Sprint(before) || h.printed != "" {
				t.Errorf("left: %q, printed: %s", after, h.printed)
			}
			if deletes := len(h.api.Requests("DELETE " + account)); deletes != c.deletes {
				t.Errorf("the service account was deleted %d times", deletes)
			}
		})
	}
}

func TestSecondInitExplainsHowToContinue(t *testing.T) {
	h := newHost(t)
	if _, err := h.run(t); err != nil {
		t.Fatal(err)
	}
	_, err := h.run(t)
	for _, want := range []string{"already set up", "kuberelay rbac --config=", "files out of " + h.Layout.Config} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
