//go:build slow

package cli

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

const bensCredential = "user-credentials/prod/ben.kubeconfig"

// editingCommands are the rows of [TestCommandsKeepWhatTheyDoNotManage]. A first init and join are not among
// them, because they only create files.
var editingCommands = map[string]func(*testing.T, *editor){
	"init --host": func(t *testing.T, e *editor) {
		e.init(t, "--users=alice")
		e.args = []string{"init", "--dir=" + e.dir, "--host=" + e.network + "1"}
		e.edits = []string{"config.yaml"}
	},
	"users add": func(t *testing.T, e *editor) {
		e.firstHost(t)
		e.will("users add carol", "config.yaml")
		e.prints = true
	},
	"users add --credential-from": func(t *testing.T, e *editor) {
		e.firstHost(t)
		e.will("users add ben --credential-from="+e.credential(t, "old"), "config.yaml")
	},
	"users add --replace": func(t *testing.T, e *editor) {
		e.init(t, "--own-credentials")
		e.do(t, "users add ben --credential-from="+e.credential(t, "admin"))
		e.will("users add ben --replace --credential-from="+e.credential(t, "new"), bensCredential, "prod.kubeconfig")
	},
	"users remove": func(t *testing.T, e *editor) {
		e.firstHost(t)
		e.do(t, "users add ben --credential-from="+e.credential(t, "old"))
		e.will("users remove ben", "config.yaml")
		e.deletes = []string{bensCredential}
	},
	"clusters add": func(t *testing.T, e *editor) {
		e.twoClusters(t)
		e.will("clusters add dev --grants-like=prod "+emptyCluster(t, "dev"), "config.yaml", "kubeconfig", "ports.json")
		e.prints = true
	},
	"clusters add --replace": func(t *testing.T, e *editor) {
		e.firstHost(t)
		write(t, e.path("prod.token"), "old")
		e.will("clusters add prod --replace "+emptyCluster(t, "rebuilt"), "prod.kubeconfig", "prod.token")
		e.prints = true
	},
	"clusters remove": func(t *testing.T, e *editor) {
		e.twoClusters(t)
		e.will("clusters remove staging", "config.yaml", "kubeconfig")
		e.deletes = []string{"staging.kubeconfig", "staging.token"}
	},
	"hosts add": func(t *testing.T, e *editor) {
		e.firstHost(t)
		e.will("hosts add "+e.network+"2", "host.yaml")
		e.prints = true
	},
	"hosts remove": func(t *testing.T, e *editor) {
		e.firstHost(t)
		e.do(t, "hosts add "+e.network+"2")
		socket := filepath.Join(t.TempDir(), "s")
		write(t, e.path("config.yaml"), strings.Replace(read(t, e.path("config.yaml")), e.path("admin.sock"), socket, 1))
		l, err := net.Listen("unix", socket)
		noError(t, err)
		var done admin.HostRemoval
		done.Name = e.network + "2"
		removal, _ := json.Marshal(done)
		daemon := &http.Server{Handler: fakeapi.Text(200, string(removal))}
		go daemon.Serve(l)
		t.Cleanup(func() { daemon.Close() })
		e.will("hosts remove "+e.network+"2", "host.yaml")
	},
	"renew --kubeconfig": func(t *testing.T, e *editor) {
		e.firstHost(t)
		claims := `{"sub":"system:serviceaccount:kube-system:kuberelay","exp":1,"kubernetes.io":{"serviceaccount":{"uid":"1"}}}`
		write(t, e.path("prod.token"), "e30."+base64.RawURLEncoding.EncodeToString([]byte(claims))+".e30")
		e.api.Handle("GET /api/v1/namespaces/kube-system/serviceaccounts/kuberelay",
			fakeapi.Text(200, `{"metadata":{"uid":"1","labels":{"app.kubernetes.io/managed-by":"kuberelay"}}}`))
		e.will("renew --kubeconfig="+e.credential(t, "admin"), "tls.crt", "relay.crt", "prod.token")
	},
	"renew with own credentials": func(t *testing.T, e *editor) {
		e.init(t, "--own-credentials")
		e.will("renew --kubeconfig="+e.credential(t, "new"), "tls.crt", "prod.kubeconfig")
	},
	"renew --replace-self-signed": func(t *testing.T, e *editor) {
		e.init(t, "--users=alice")
		own := pki.NewAuthority("localhost", pki.Server("127.0.0.1"))
		write(t, e.path("tls.crt"), string(own.PEM))
		changeKubeconfig(t, e.path("kubeconfig"), func(k *api.Config) { k.Clusters["prod"].CertificateAuthorityData = own.PEM })
		e.will("renew --replace-self-signed", "tls.crt", "kubeconfig")
	},
	"renew --new-authority": func(t *testing.T, e *editor) {
		e.firstHost(t)
		e.will("renew --new-authority", "authority.crt", "tls.crt", "tls.key", "kubeconfig")
	},
	"renew BUNDLE": func(t *testing.T, e *editor) {
		e.init(t, "--own-credentials", "--host="+e.network+"1")
		bundle := e.secondHost(t, "renew --kubeconfig="+e.credential(t, "new"))
		e.will("renew "+bundle, "tls.crt", "tls.key", "prod.kubeconfig")
	},
	"renew --with-config": func(t *testing.T, e *editor) {
		e.twoClusters(t)
		bundle := e.secondHost(t, "clusters remove staging")
		e.will("renew --with-config "+bundle, "config.yaml", "kubeconfig", "tls.key")
		e.deletes = []string{"staging.kubeconfig", "staging.token"}
		e.overwrites = "config.yaml"
	},
	"login URL": func(t *testing.T, e *editor) {
		e.logIn(t)
		e.args = append(e.args, "--callback-port=8000")
		e.edits = []string{"kubeconfig"}
		e.prints = true
	},
	"logout": func(t *testing.T, e *editor) {
		e.logIn(t)
		e.args = []string{"logout"}
		e.deletes, _ = fs.Glob(os.DirFS(e.dir), "kuberelay/logins/"+strings.Repeat("?", 32)+".json")
	},
	"autostart": func(t *testing.T, e *editor) {
		e.autostart(t)
		changeKubeconfig(t, e.path("kubeconfig"), func(k *api.Config) { k.CurrentContext = "prod" })
	},
	"autostart --remove": func(t *testing.T, e *editor) {
		e.autostart(t)
		e.args = append(e.args, "--remove")
		e.deletes, _ = fs.Glob(os.DirFS(e.dir), "systemd/user/*")
	},
}

// editor is a command, and the directory whose files it changes.
type editor struct {
	dir, network   string
	api            *fakeapi.Server // nil for a command that edits a user's files
	args, env      []string
	edits, deletes []string // relative to dir
	overwrites     string   // the one of edits that gets another host's content
	prints         bool     // it writes to standard output before it commits
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func changeKubeconfig(t *testing.T, path string, change func(*api.Config)) {
	t.Helper()
	k, err := clientcmd.LoadFromFile(path)
	noError(t, err)
	change(k)
	noError(t, clientcmd.WriteToFile(*k, path))
}

func (e *editor) path(name string) string { return filepath.Join(e.dir, name) }

// will sets an operator's command line, and the files that it edits.
func (e *editor) will(line string, edits ...string) {
	e.args = append(strings.Fields(line), "--config="+e.path("config.yaml"))
	e.edits = edits
}

// do runs an operator's command as a preparation, and returns its output.
func (e *editor) do(t *testing.T, line string) string {
	t.Helper()
	e.will(line)
	return expectRun(t, 0, "", e.args...).stdout
}

func (e *editor) credential(t *testing.T, token string) string {
	path := filepath.Join(t.TempDir(), "credential")
	k, err := clientcmd.LoadFromFile(e.api.Kubeconfig(token))
	noError(t, err)
	noError(t, api.FlattenConfig(k))
	noError(t, clientcmd.WriteToFile(*k, path))
	return path
}

func (e *editor) init(t *testing.T, flags ...string) {
	e.api = fakeapi.New(t, fakeapi.Options{UID: "prod"})
	e.api.Handle(whoami, fakeapi.WhoAmI("system:serviceaccount:kube-system:kuberelay"))
	expectRun(t, 0, "", append([]string{"init", "--dir=" + e.dir, allowInit(e.api)}, flags...)...)
}

func (e *editor) firstHost(t *testing.T) { e.init(t, "--users=alice", "--host="+e.network+"1") }

func (e *editor) twoClusters(t *testing.T) {
	e.firstHost(t)
	e.do(t, "clusters add staging --grants-like=prod "+emptyCluster(t, "staging"))
}

// secondHost moves e to a new host, and returns a bundle with a later change on the first host.
func (e *editor) secondHost(t *testing.T, change string) string {
	second := t.TempDir()
	bundle := e.path("bundle")
	write(t, bundle, e.do(t, "hosts add "+e.network+"2"))
	expectRun(t, 0, "", "join", "--dir="+second, bundle)
	e.do(t, change)
	write(t, bundle, e.do(t, "hosts add --replace "+e.network+"2"))
	e.dir = second
	return bundle
}

func (e *editor) logIn(t *testing.T) {
	p := newPerson(t)
	p.issuer.Claims = func(c map[string]any) {
		c["email_verified"] = true
		c["groups"] = []string{"engineering"}
	}
	url, _, hash := serveTeam(t, p)
	p.issuer.Calls("") // its lock orders the change above before the command's calls
	e.env = []string{"XDG_CACHE_HOME=" + e.dir, "KUBECONFIG=" + e.path("kubeconfig")}
	e.args = []string{"login", url, hash, "--issuer=" + p.issuer.URL, "--client-id=kuberelay", "--browser=false"}
	e.succeed(t)
}

// autostart sets a proxy up. Its systemctl moves kubeconfig.next into place, if that exists.
func (e *editor) autostart(t *testing.T) {
	bin := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(bin, "systemctl"), []byte(`#!/bin/sh
case "$*" in *daemon-reload*) [ ! -f "$KUBECONFIG.next" ] || mv "$KUBECONFIG.next" "$KUBECONFIG" ;; esac
echo "$XDG_CONFIG_HOME/systemd/user/$5"
`), 0o700))
	write(t, e.path("kubeconfig"), fmt.Sprintf(`{current-context: prod, clusters: [{name: c, cluster: {server: %q}}],
contexts: [{name: prod, context: {cluster: c}}]}`, fakeapi.New(t, fakeapi.Options{}).URL))
	e.env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "XDG_CONFIG_HOME=" + e.dir, "KUBECONFIG=" + e.path("kubeconfig")}
	e.args = []string{"autostart", "--all"}
	e.edits = []string{"kubeconfig"}
	e.succeed(t)
}

func (e *editor) run(t *testing.T) result {
	for _, variable := range e.env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	return run(t, "kuberelay", e.args...)
}

// succeed runs the command, and checks that it has done its work.
func (e *editor) succeed(t *testing.T) {
	t.Helper()
	before := e.files(t)
	if r := e.run(t); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	e.wantApplied(t, before)
}

func (e *editor) wantApplied(t *testing.T, before map[string]savedFile) {
	t.Helper()
	after := e.files(t)
	for _, name := range e.edits {
		if after[name].Text == before[name].Text {
			t.Errorf("%s was not edited", name)
		}
	}
	for name := range before {
		if _, kept := after[name]; kept == slices.Contains(e.deletes, name) {
			t.Errorf("%s is kept: %t", name, kept)
		}
	}
}
