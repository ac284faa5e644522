package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

func TestATokenAndItsRevocationSurviveARestart(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "kr") // a socket's path is short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	file, address, api := dir+"/config.yaml", port.Reserve(t), fakeapi.New(t, fakeapi.Options{})
	if r := runProcess(t, "serve", "--config="+file); !strings.Contains(r.stderr, "kuberelay init") {
		t.Errorf("without a configuration: %+v", r)
	}
	api.Handle("GET /x", fakeapi.Text(200, "fine"))
	text := fmt.Sprintf(`{apiVersion: kuberelay/v1alpha1, kind: Configuration, stateFile: "%s/state", admin: {controlSocket: "%[1]s/admin"},
clusters: [{name: prod, kubeconfig: {path: %q}}], credentials: [{name: c, kubeconfig: {path: %[2]q}}],
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}],
clients: [{name: me, match: [{uid: %d}], grants: [{cluster: prod, credential: c, policy: p}]}],
listeners: [{name: tokens, address: "unix://%[1]s/api", mode: shared, identify: [uid]}, {name: local, address: %[4]q, mode: shared, cluster: prod, identify: [bearer]}]}`,
		dir, api.Kubeconfig("secret"), os.Getuid(), address)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	whileServing := func(do func()) {
		daemon, log := programCommand(t, "kuberelay", "serve", "--config="+file), &watched{}
		daemon.Stdout, daemon.Stderr = log, log
		if err := daemon.Start(); err != nil {
			t.Fatal(err)
		}
		defer daemon.Wait()
		defer daemon.Process.Signal(os.Interrupt)
		log.await(t, "Serving local")
		do()
	}
	var credential struct{ Status struct{ Token string } }
	want := func(code int) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+"/x", nil)
		r.Header.Set("Authorization", "Bearer "+credential.Status.Token)
		r.Close = true
		response, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if response.Body.Close(); response.StatusCode != code {
			t.Errorf("the token gets %s, want %d", response.Status, code)
		}
	}
	whileServing(func() {
		if r := runProcess(t, "credential", "--socket="+dir+"/api"); json.Unmarshal([]byte(r.stdout), &credential) != nil {
			t.Fatalf("%+v", r)
		}
	})
	whileServing(func() {
		want(200)
		runProcess(t, "revoke", "me", "--config="+file)
	})
	whileServing(func() { want(401) })
}
