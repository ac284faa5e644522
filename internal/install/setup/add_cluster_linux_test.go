package setup

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/hostbundle"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const systemNamespace = "GET /api/v1/namespaces/kube-system"

// furtherCluster is an installation for a user and two groups, and a cluster to add to it.
type furtherCluster struct {
	ClusterOptions
	prod, staging *host
	first         Result
}

func newFurtherCluster(t *testing.T) *furtherCluster {
	t.Helper()
	f := &furtherCluster{prod: newHost(t), staging: newHost(t)}
	f.prod.Host, f.prod.Users, f.prod.ForClients = "127.0.0.1", []string{"data"}, contextPerCluster
	f.prod.Team = Team{Issuer: "https://login.example.org", ClientID: "k", Groups: []string{"/Site Reliability", "data", "ü"}, Authority: f.prod.api.CAPEM}
	f.first = must(f.prod.run(t))
	f.prod.api.Handle(systemNamespace, fakeapi.Text(200, `{"metadata":{"uid":"prod"}}`))
	f.staging.api.Handle(systemNamespace, fakeapi.Text(200, `{"metadata":{"uid":"staging"}}`))
	f.ClusterOptions = ClusterOptions{Config: f.first.Config, Name: "staging", GrantsLike: "prod", ClusterRole: "view", ForClients: contextPerCluster, Print: f.staging.Print}
	return f
}

func (f *furtherCluster) add(t *testing.T) (AddedCluster, error) {
	f.Admin = clientcmd.NewDefaultClientConfig(*f.staging.admin, nil)
	return AddCluster(t.Context(), f.ClusterOptions)
}

func TestAFurtherClusterGetsPortsGrantsAndRoles(t *testing.T) {
	f := newFurtherCluster(t)
	write(t, f.Config, "\ufeff"+strings.ReplaceAll(string(must(os.ReadFile(f.Config))), "\n", "\r\n"))
	before := must(config.Load(f.Config))
	r := must(f.add(t))
	cfg := must(config.Check(f.Config))
	if want := []string{"data", "site-reliability", "data-2", "group"}; !slices.Equal(r.Granted, want) {
		t.Errorf("grants for %q, want %q", r.Granted, want)
	}
	for i, c := range cfg.Clients {
		like := before.Clients[i].Grants[0]
		like.Cluster, like.Credential = "staging", "staging"
		if diff := cmp.Diff(append(before.Clients[i].Grants, like), c.Grants); diff != "" || c.FallThrough != (c.People != nil) {
			t.Errorf("client %s, which falls through: %t\n%s", c.Name, c.FallThrough, diff)
		}
	}
	for i, name := range []string{"curl", "kubectl"} {
		l, added := cfg.ListenerFor(&cfg.Listeners[2*i], "staging"), r.Listeners[1-i]
		if l.Name != name+"-staging" || l.Name != added.Name || l.Address != fmt.Sprintf("127.0.0.1:%d", added.Port) || name == "kubectl" && l.AdvertiseURL != "https://"+l.Address {
			t.Errorf("the clients of %s reach the cluster at %+v; reported: %+v", name, l, added)
		}
	}
	files := f.prod.files(t)
	if files[r.Token] != "new" || strings.Contains(fmt.Sprint(files), adminToken) || !strings.Contains(files[f.first.ClientKubeconfig], "server: staging") ||
		!strings.Contains(files[f.Config], "# the cluster's RBAC must allow") || len(cfg.Warnings(time.Now())) > len(before.Warnings(time.Now())) {
		t.Errorf("warnings %q, files %q", cfg.Warnings(time.Now()), files)
	}
	for _, want := range []string{"name: kuberelay:staging:kube-system.kuberelay\n", "kind: User\n    name: data\n", "kind: Group\n    name: /Site Reliability\n"} {
		if !strings.Contains(f.staging.printed, want) || !strings.Contains(f.prod.printed, strings.Replace(want, "staging", "prod", 1)) {
			t.Errorf("no %q in\n%s\n%s", want, f.prod.printed, f.staging.printed)
		}
	}
	if !strings.Contains(string(must(hostbundle.Read(strings.NewReader(string(bundleFor(t, f.Config, "127.0.0.2"))))).Config.Content), "kubectl-staging") {
		t.Error("a bundle lacks the cluster")
	}
}

func TestWithoutGrantsLikeNobodyGetsAGrant(t *testing.T) {
	f := newFurtherCluster(t)
	f.GrantsLike, f.ClusterRole, f.Namespace, f.ServiceAccount = "", "", "kube-system", "kuberelay"
	f.staging.issues(Lifetime) // the account exists
	edit(t, f.Config, `  address: "{address}:8443"`, `  address: "systemd:kubectl"`)
	edit(t, f.Config, `"{address}:8001"`, `"unix:///run/curl.sock"`)
	r := must(f.add(t))
	if warnings := strings.Join(r.Warnings, "\n"); r.Granted != nil || len(r.Configuration.Clients[0].Grants) != 1 || r.Listeners != nil ||
		!strings.Contains(warnings, "no port of its own") || !strings.Contains(warnings, "already has the service account") {
		t.Errorf("%+v", r)
	}
}

func TestAClusterThatIsRefusedChangesNothing(t *testing.T) {
	taken := must(net.Listen("tcp", "127.0.0.1:0"))
	defer taken.Close()
	for name, c := range map[string]struct {
		arrange func(*furtherCluster)
		want    string
		deletes int // the service account
	}{
		"the same server": {func(f *furtherCluster) { f.staging.admin = f.prod.admin }, "already served as the cluster prod", 0},
		"another server with the same UID": {func(f *furtherCluster) {
			f.staging.api.Handle(systemNamespace, fakeapi.Text(200, `{"metadata":{"uid":"prod"}}`))
		}, "already served", 0},
		"another server with the same account": {func(f *furtherCluster) { write(t, f.first.Token, f.staging.issues(Lifetime)) }, "already served", 0},
		"another installation's account":       {func(f *furtherCluster) { f.staging.issues(Lifetime) }, "keep it with --service-account=kube-system/kuberelay", 0},
		"a cluster's name":                     {func(f *furtherCluster) { f.Name = "prod" }, "taken by a cluster", 0},
		"a credential's name": {func(f *furtherCluster) {
			edit(t, f.Config, "\npolicies:", "- {name: staging, caller: true}\npolicies:")
		}, "taken by a credential", 0},
		"a path as a name":         {func(f *furtherCluster) { f.Name = "../x\"\n" }, "want letters, digits", 0},
		"a file's name":            {func(f *furtherCluster) { write(t, filepath.Dir(f.Config)+"/staging.token", "mine") }, "move it away", 0},
		"an unknown cluster":       {func(f *furtherCluster) { f.GrantsLike = "dev" }, "the configuration has prod", 0},
		"a port of gossip":         {func(f *furtherCluster) { f.Port = 7946 }, "gossip has it", 0},
		"another program's port":   {func(f *furtherCluster) { f.Port = taken.Addr().(*net.TCPAddr).Port }, "choose another with --port", 0},
		"no configuration":         {func(f *furtherCluster) { f.Config += ".missing" }, "cannot read the configuration", 0},
		"an unknown context":       {func(f *furtherCluster) { f.Context = "none" }, `no context "none"`, 0},
		"a refused administrator":  {func(f *furtherCluster) { f.staging.api.Handle(systemNamespace, fakeapi.Text(401, "")) }, "log in again", 0},
		"an unknown role":          {func(f *furtherCluster) { f.ClusterRole = "none" }, `no ClusterRole "none"`, 0},
		"no token":                 {func(f *furtherCluster) { f.staging.api.Handle("POST "+account+"/token", fakeapi.Text(403, "{}")) }, "cannot request a token", 1},
		"a closed output":          {func(f *furtherCluster) { f.Print = func([]byte) error { return errors.New("broken pipe") } }, "broken pipe", 1},
		"a file that cannot be in": {func(f *furtherCluster) { os.MkdirAll(f.Config+".renewed/the way", 0o700) }, "cannot replace", 1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFurtherCluster(t)
			c.arrange(f)
			before := f.prod.files(t)
			if _, err := f.add(t); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%v, want %q", err, c.want)
			}
			if diff, deletes := cmp.Diff(before, f.prod.files(t)), len(f.staging.api.Requests("DELETE "+account)); diff != "" || deletes != c.deletes {
				t.Errorf("the service account was deleted %d times; changes:\n%s", deletes, diff)
			}
		})
	}
}
