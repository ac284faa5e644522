package cli

import (
	"encoding/base64"
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// TestKubeconfigsForPeople writes kubeconfigs for a listener that authenticates by
// OpenID Connect.
func TestKubeconfigsForPeople(t *testing.T) {
	authority := filepath.Join(t.TempDir(), "ca.pem")
	write(t, authority, string(fakeissuer.Start(t).Authority()))
	path := configured(t, "127.0.0.1:8443", "/nonexistent/cert", sock)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	const match = `match: [{oidc: {issuer: "https://login.example.org", caFile: /nonexistent/issuer, audience: relay, claim: groups, value: engineering}}`
	replace := func(t *testing.T, old, matches string) {
		t.Helper()
		if !strings.Contains(string(text), old) {
			t.Fatal("the configuration has no such match")
		}
		write(t, path, strings.Replace(string(text), old, "match: ["+matches, 1))
	}

	t.Run("the issuer's authority is embedded", func(t *testing.T) {
		replace(t, match, `{oidc: {issuer: "https://login.example.org", caFile: `+authority+`, audience: relay, claim: email, value: alice@example.org}}, `+
			`{oidc: {issuer: "https://login.example.org", audience: other, claim: sub, value: x}}`)
		k, r := kubeconfigOf(t, path, "--listener=sso")
		exec := k.AuthInfos[k.Contexts[k.CurrentContext].AuthInfo].Exec
		if exec.InteractiveMode != api.IfAvailableExecInteractiveMode || exec.APIVersion != "client.authentication.k8s.io/v1" {
			t.Errorf("%+v, want a plugin that may talk to the person", exec)
		}
		data, _ := strings.CutPrefix(exec.Args[len(exec.Args)-1], "--certificate-authority-data=")
		raw, err := base64.StdEncoding.DecodeString(data)
		if block, _ := pem.Decode(raw); err != nil || block == nil {
			t.Errorf("the last argument is %q, want the authority", exec.Args)
		}
		if !strings.Contains(r.stderr, "this kubeconfig is for relay. For other, change --client-id in it") {
			t.Errorf("standard error %q, want the other audience", r.stderr)
		}
	})
	t.Run("several issuers", func(t *testing.T) {
		replace(t, "match: [{uid: 1001}", `{oidc: {issuer: "https://other.example.org", audience: relay, claim: email, value: alice@example.org}}`)
		r := run(t, "kuberelay", "kubeconfig", "--config", path, "--listener=sso")
		if r.code != command.ExitFailure || !strings.Contains(r.stderr, "name one with --issuer: https://login.example.org, https://other.example.org") {
			t.Errorf("%+v, want the issuers", r)
		}
		k, _ := kubeconfigOf(t, path, "--listener=sso", "--issuer=https://other.example.org", "--cluster=prod")
		if got := summary(k)["*prod"]; !strings.HasSuffix(got, " login --issuer=https://other.example.org --client-id=relay --scope=email") {
			t.Errorf("%s, want the issuer that was named", got)
		}
	})
	t.Run("no issuer", func(t *testing.T) {
		replace(t, match, "{unixGroup: engineering}")
		r := run(t, "kuberelay", "kubeconfig", "--config", path, "--listener=sso")
		if r.code != command.ExitFailure || !strings.Contains(r.stderr, "no client has an issuer: add a match with oidc") {
			t.Errorf("%+v, want what is missing", r)
		}
	})
}

// TestClientGoCallsAsThePersonWhoHasLoggedIn goes the whole way of stock
// kubectl: kubeconfig, plugin, issuer, ID token, TLS.
func TestClientGoCallsAsThePersonWhoHasLoggedIn(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, r.Header.Get("Authorization"))
	}))
	defer server.Close()
	issuer, dir := fakeissuer.Start(t), t.TempDir()
	issuer.Interval = 1
	cert, authority := filepath.Join(dir, "cert"), filepath.Join(dir, "issuer")
	write(t, cert, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})))
	write(t, authority, string(issuer.Authority()))
	path := configured(t, "127.0.0.1:8443", cert, sock)
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	write(t, path, strings.NewReplacer("https://login.example.org", issuer.URL, "/nonexistent/issuer", authority, "audience: relay", "audience: "+fakeissuer.ClientID).Replace(string(text)))
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	_, r := kubeconfigOf(t, path, "--listener=sso", "--server="+server.Listener.Addr().String(), "--command="+executable)
	kubeconfig := filepath.Join(dir, "kubeconfig")
	write(t, kubeconfig, r.stdout)
	t.Setenv(asProgram, "1") // for the plugin, which is this program
	t.Setenv("HOME", dir)

	login := programCommand(t, "kuberelay", "login", "--browser=false", "--kubeconfig="+kubeconfig)
	login.Env = append(login.Env, "HOME="+dir, "KUBERNETES_EXEC_INFO="+withPerson)
	if r := execute(t, login); r.code != 0 {
		t.Fatalf("%+v", r)
	}
	loaded, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	client, err := rest.HTTPClientFor(loaded)
	if err != nil {
		t.Fatal(err)
	}
	defer client.CloseIdleConnections()
	if got := get(t, client.Transport, loaded.Host+"/api"); !strings.HasPrefix(got, "Bearer eyJ") {
		t.Errorf("the listener got %q, want an ID token", got)
	}
	if n := issuer.Calls("/device"); n != 1 {
		t.Errorf("%d logins, want one", n)
	}
}

// What client-go says to its plugins.
const (
	withPerson = `{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","spec":{"interactive":true}}`
	withNobody = `{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","spec":{"interactive":false}}`
)
