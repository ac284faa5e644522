package accesscontrol_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestContainersAreAuditedHoweverThePodIsCreated(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Recording.Directory = r.Path("sessions")
		testdaemon.ClientOf(cfg, "alice").Grants[0].Record = true
	})
	r.Handle("PATCH "+testdaemon.Pods+"/new", fakeapi.Text(201, "{}"))
	const containers = `[{"name":"main","image":"alpine","command":["id"]}]`
	const applyPatch = "application/apply-patch+yaml"
	for name, c := range map[string]struct{ token, method, path, contentType, want string }{
		"a create":                   {testdaemon.AliceToken, "POST", "", "application/json", containers},
		"an apply that creates":      {testdaemon.AliceToken, "PATCH", "/new", applyPatch + "; charset=utf-8", containers},
		"an apply that updates":      {testdaemon.AliceToken, "PATCH", "/old", applyPatch, containers},
		"an apply of the status":     {testdaemon.AliceToken, "PATCH", "/old/status", applyPatch, ""},
		"another patch":              {testdaemon.AliceToken, "PATCH", "/merged", "application/merge-patch+json", ""},
		"an apply without recording": {testdaemon.CarolToken, "PATCH", "/unrecorded", applyPatch, ""},
	} {
		target := testdaemon.Pods + c.path
		r.Do(c.method, target, `{"spec":{"containers":`+containers+`}}`, "Authorization", "Bearer "+c.token, "Content-Type", c.contentType)
		e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.RequestURI == target })
		if got := e.Annotations["kuberelay/containers"]; got != c.want || e.ResponseStatus.Code/100 != 2 {
			t.Errorf("%s: %d with the containers %q, want %q", name, e.ResponseStatus.Code, got, c.want)
		}
	}
}

func TestAnApplyOfAnExistingPodKeepsTheCommandOfItsAttach(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Recording.Directory = r.Path("sessions")
		testdaemon.ClientOf(cfg, "alice").Grants[0].Record = true
	})
	const pod = testdaemon.Pods + "/p"
	r.Handle("PATCH "+pod, fakeapi.Text(201, "{}"))
	applyAs(r, testdaemon.AliceToken, pod, "spec: {containers: [{name: main, command: [first-command]}]}")
	wantDecision(t, r, pod, "201 allow")
	r.Handle("PATCH "+pod, fakeapi.Text(200, "{}"))
	applyAs(r, testdaemon.AliceToken, pod+"?force=true", "spec: {containers: [{name: main}]}")
	wantDecision(t, r, pod+"?force=true", "200 allow")

	const attach = pod + "/attach?container=main"
	r.Handle("GET "+pod+"/attach", fakeapi.Upgrade(""))
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines("GET " + attach + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken) +
		testdaemon.WebSocket + "\nSec-WebSocket-Protocol: v5.channel.k8s.io"))
	w.Receive("GET")
	r.Await("a recording with the command", func() bool {
		files, _ := filepath.Glob(r.Path("sessions/*.cast"))
		if len(files) != 1 {
			return false
		}
		cast, _ := os.ReadFile(files[0])
		return strings.Contains(string(cast), "first-command")
	})
}
