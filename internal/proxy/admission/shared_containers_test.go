//go:build slow

package admission_test

import (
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
