package accesscontrol_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// pluginCanary is what a plugin prints where it may be shown.
const pluginCanary = "canary-plugin-5d2e7f"

// plugin writes an exec plugin, and returns a credential that runs it. Each run
// adds a byte to the file that is named like the credential, with .runs.
func plugin(r *testdaemon.Shared, name, script string, timeout time.Duration) auth.CredentialConfig {
	r.T.Helper()
	path := r.File(name+".sh", "#!/bin/sh\nprintf x >>"+r.Path(name+".runs")+"\necho "+pluginCanary+" >&2\n"+script+"\n")
	if err := os.Chmod(path, 0o700); err != nil {
		r.T.Fatal(err)
	}
	return auth.CredentialConfig{Name: name, Exec: &auth.ExecConfig{Command: path, Timeout: timeout}}
}

// printing is a plugin's script that prints a token.
func printing(token string) string {
	return fmt.Sprintf(`echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":%q}}'`, token)
}

// with gives a client another credential, and the user of that.
func with(cfg *config.Configuration, client string, credential auth.CredentialConfig) {
	cfg.Credentials = append(cfg.Credentials, credential)
	testdaemon.ClientOf(cfg, client).Grants[0] = config.Grant{Cluster: "test", Credential: credential.Name, Policy: "all"}
}

// TestSharedCredentialIsRefused: our credential's 401 is never the client's. The
// credential is refreshed once. If that does not help, the answer does not name it: its
// Audit-Id leads operators to the name.
func TestSharedCredentialIsRefused(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		staleOnce := fmt.Sprintf("if mkdir %s; then %s; else %s; fi", r.Path("ran"), printing("stale"), printing(testdaemon.BrokerToken))
		with(cfg, "dave", plugin(r, "rotating", staleOnce, 0))
	})
	r.Servers[0].Handle("GET "+testdaemon.Pods+"/bearer", http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("WWW-Authenticate", `Basic realm="kubernetes-master"`)
		fakeapi.Unauthorized().ServeHTTP(w, q)
	}))
	r.Servers[0].Handle("GET "+testdaemon.PodExec, fakeapi.Unauthorized())
	r.Servers[0].Handle("GET /api", fakeapi.Unauthorized())
	r.Servers[0].Handle("GET "+testdaemon.Secrets, fakeapi.Unauthorized())
	for _, request := range []string{"GET " + testdaemon.Pods + "/bearer", "GET " + testdaemon.PodExec, "GET " + testdaemon.Secrets + "?watch=1"} {
		offer := ""
		if strings.HasSuffix(request, "exec") {
			offer = testdaemon.WebSocket
		}
		got := r.Ask(t, request+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)+offer)
		status := testdaemon.WantStatus(t, got, 502, "InternalError")
		if len(got.Header["Www-Authenticate"]) != 0 || got.Header.Get("Retry-After") != "" || status.Details.Causes[0].Type != "UpstreamCredential" ||
			!strings.Contains(status.Message, "refuses a credential of this listener") || !strings.Contains(status.Message, got.Header.Get("Audit-Id")) {
			t.Errorf("%s: answer %v %s", request, got.Header, got.Body)
		}
	}
	for _, pattern := range []string{"GET " + testdaemon.Pods + "/bearer", "GET " + testdaemon.PodExec, "GET " + testdaemon.Secrets} {
		if n := len(r.Servers[0].Requests(pattern)); n != 1 {
			t.Errorf("%s arrived %d times; nothing newer was there to send", pattern, n)
		}
	}

	// The first run's token is refused, and the second run's is good.
	got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": newer"+testdaemon.Bearer(testdaemon.DaveToken))
	if got.Code != 200 {
		t.Errorf("answer %d %s", got.Code, got.Body)
	}
	r.File("rotating.runs", "")
	for range 20 { // refused for ever: the plugin is not run for each
		r.Servers[0].Handle("GET "+testdaemon.Pods, fakeapi.Unauthorized())
		if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.DaveToken)); got.Code != 502 {
			t.Fatalf("answer %d %s", got.Code, got.Body)
		}
	}
	if runs, err := os.ReadFile(r.Path("rotating.runs")); err != nil || len(runs) > 2 {
		t.Errorf("the plugin ran %d times (%v)", len(runs), err)
	}
}

// TestSharedUnavailableCredentialGives503 is 503 that names it and nothing else;
// nothing is sent, least of all anonymously or with another's.
func TestSharedUnavailableCredentialGives503(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		with(cfg, "carol", plugin(r, "failing", "echo "+pluginCanary+"; exit 3", 0))
		with(cfg, "dave", plugin(r, "babbling", "echo '{\"status\":{\"token\":\""+pluginCanary+"\"}}'", 0))
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(""))
	for name, token := range map[string]string{"failing": testdaemon.CarolToken, "babbling": testdaemon.DaveToken} {
		for _, request := range []string{"GET " + testdaemon.Pods, "POST " + testdaemon.Pods, "GET " + testdaemon.Pods + "?watch=1", "GET " + testdaemon.PodExec} {
			offer := ""
			if strings.HasSuffix(request, "exec") {
				offer = testdaemon.WebSocket
			}
			got := r.Ask(t, request+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+name+"\nContent-Length: 0"+testdaemon.Bearer(token)+offer)
			status := testdaemon.WantStatus(t, got, 503, "ServiceUnavailable")
			if status.Details.Causes[0].Type != "Credential" || strings.Contains(status.Message, name) || !strings.Contains(status.Message, got.Header.Get("Audit-Id")) ||
				strings.Contains(got.Raw, r.Dir) || strings.Contains(got.Raw, pluginCanary) || strings.Contains(got.Raw, "exit") {
				t.Errorf("%s %s: answer %s", name, request, got.Raw)
			}
		}
		if arrived := r.Arrived(name); len(arrived) != 0 {
			t.Errorf("%s: arrived: %+v", name, arrived)
		}
	}
	if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 200 {
		t.Errorf("another client's: answer %d %s", got.Code, got.Body)
	}
}

// TestSharedHungPluginDelaysOnlyItsOwnClient: the requests of others go on, and
// revoking the client ends what waits for the plugin.
func TestSharedHungPluginDelaysOnlyItsOwnClient(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		with(cfg, "carol", plugin(r, "hanging", "exec sleep 600", time.Minute))
		with(cfg, "dave", plugin(r, "slow", "exec sleep 600", 300*time.Millisecond))
	})
	waiting := r.Connect("proxy")
	waiting.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": hung" + testdaemon.Bearer(testdaemon.CarolToken)))
	r.Await("the plugin runs", func() bool { b, err := os.ReadFile(r.Path("hanging.runs")); return err == nil && len(b) == 1 })
	for range 10 {
		if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)); got.Code != 200 {
			t.Errorf("another client: answer %d %s", got.Code, got.Body)
		}
	}
	if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": hung"+testdaemon.Bearer(testdaemon.DaveToken)); got.Code != 503 {
		t.Errorf("with a plugin past its time: answer %d %s", got.Code, got.Body)
	}
	if n := r.OpenOf("carol"); n != 1 {
		t.Errorf("carol has %d requests in flight, want the one that waits for the plugin", n)
	}
	r.Revoke("carol")
	if got := waiting.Receive("GET"); got.Code != 401 {
		t.Errorf("revoked: answer %d %s", got.Code, got.Body)
	}
	if arrived := r.Arrived("hung"); len(arrived) != 0 {
		t.Errorf("arrived: %+v", arrived)
	}
}

// TestSharedClientsNeverGetEachOthersToken: two clients of one plugin, and of two
// settings of it, never get each other's token.
func TestSharedClientsNeverGetEachOthersToken(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		for _, name := range []string{"carol", "dave"} {
			c := plugin(r, "plugin", `printf '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"%s"}}' "$WHO"`, 0)
			c.Name, c.Exec.Env = "plugin-"+name, map[string]string{"WHO": "token-of-" + name}
			with(cfg, name, c)
		}
	})
	r.Servers[0].RequireToken()
	for n := range 20 {
		for name, token := range map[string]string{"carol": testdaemon.CarolToken, "dave": testdaemon.DaveToken} {
			if err := r.Get(fmt.Sprintf("%s/%s-%d", testdaemon.Pods, name, n), token); err != nil {
				t.Error(err)
			}
		}
	}
	for _, name := range []string{"carol", "dave"} {
		for _, q := range r.Servers[0].Requests("GET " + testdaemon.Pods + "/" + name + "*") {
			if got := q.Header["Authorization"]; len(got) != 1 || got[0] != "Bearer token-of-"+name {
				t.Errorf("%s arrived with %q", q.Target, got)
			}
		}
	}
}

// TestSharedTokenFileRotates: a refused token is read anew, and the request sent
// again, once and as the same request.
func TestSharedTokenFileRotates(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.File("broker", "rotated") // first, or a 401 to the check of impersonation could use up the forced refresh
	r.Servers[0].RequireToken(testdaemon.Token, "rotated")
	got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": rotated"+testdaemon.Bearer(testdaemon.AliceToken))
	if got.Code != 200 {
		t.Fatalf("answer %d %s", got.Code, got.Body)
	}
	arrived := r.Arrived("rotated")
	last := arrived[len(arrived)-1]
	want := asAlice()
	want.Set("Authorization", "Bearer rotated")
	checkArrived(t, last, want)
	var ids []string
	for _, q := range arrived {
		ids = append(ids, q.Header.Get("Audit-Id"))
	}
	if len(arrived) > 2 || ids[0] != ids[len(ids)-1] {
		t.Errorf("arrived %d times, as %v: want one refresh of one request", len(arrived), ids)
	}
	var status struct{ Kind string }
	if json.Unmarshal([]byte(got.Body), &status) == nil && status.Kind == "Status" {
		t.Errorf("answer %s", got.Body)
	}
}

// TestSharedCredentialIsNotLeftOut: where an http:// server may not get the
// grant's credential, nothing is sent, rather than a request without it.
func TestSharedCredentialIsNotLeftOut(t *testing.T) {
	t.Parallel()
	plain := fakeapi.New(t, fakeapi.Options{Plain: true})
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters = append(cfg.Clusters, config.DefaultCluster("plain", config.Connection{Load: func() (*rest.Config, error) {
			return &rest.Config{Host: plain.URL}, nil
		}}))
		for _, c := range []string{"alice", "carol"} {
			g := testdaemon.ClientOf(cfg, c).Grants[0]
			g.Cluster = "plain"
			testdaemon.ClientOf(cfg, c).Grants = append(testdaemon.ClientOf(cfg, c).Grants, g)
		}
	})
	plain.Handle("GET "+testdaemon.Pods, fakeapi.Text(200, "fine"))
	for _, token := range []string{testdaemon.AliceToken, testdaemon.CarolToken} {
		got := r.Ask(t, "GET /clusters/plain"+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": x"+testdaemon.Bearer(token))
		for _, q := range plain.Requests("GET " + testdaemon.Pods) {
			t.Errorf("answer %d, arrived with %v: without the credential", got.Code, identityOf(q.Header))
		}
		if status := testdaemon.WantStatus(t, got, 503, "ServiceUnavailable"); !strings.Contains(status.Message, "a credential of this listener is not sent to an API server over plain HTTP") {
			t.Errorf("the answer says %q", status.Message)
		}
	}
}
