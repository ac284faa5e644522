//go:build slow

package observe_test

import (
	"context"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestOperatorsAreOnRecord: what they do is an event with their user ID, also what
// is refused, and no log level hides it.
func TestOperatorsAreOnRecord(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control.sock")
	})
	operator := admin.NewClient(r.Path("control.sock"))
	t.Cleanup(operator.Close)
	put := func(path, body string) {
		t.Helper()
		client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "unix", r.Path("control.sock"))
		}}}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://x"+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		answer, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusOK {
			t.Fatal(answer.Status)
		}
	}
	put("/control/v1/log-level", `{"level":"error"}`)
	if _, err := operator.Revoke(t.Context(), "bob", time.Hour, "left"); err != nil {
		t.Fatal(err)
	}
	if _, err := operator.Revoke(t.Context(), "nobody", 0, ""); err == nil {
		t.Fatal("a client that is not there was revoked")
	}
	for _, want := range []struct {
		operation, client string
		code              int
	}{{"log-level", "", 200}, {"revoke", "bob", 200}, {"revoke", "nobody", 404}} {
		e := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
			return e.Annotations["kuberelay/operation"] == want.operation && e.Annotations["kuberelay/operation-client"] == want.client
		})
		if e.User.Username != "operator" || e.User.UID != strconv.Itoa(os.Geteuid()) || e.ResponseStatus == nil || e.ResponseStatus.Code != want.code {
			t.Errorf("event %+v", e)
		}
	}
	if n := r.Logs.FilterMessage("operator's request").Len(); n != 3 {
		t.Errorf("%d lines in the log, want 3", n)
	}
}

// TestReloadsAreOnRecord: also one that no operator requests, and one that takes the
// audit log away.
func TestReloadsAreOnRecord(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	recorded := func(operation, annotation, want string) {
		t.Helper()
		r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
			return e.Annotations["kuberelay/operation"] == operation && strings.Contains(e.Annotations[annotation], want)
		})
	}
	r.Reload(func(cfg *config.Configuration) { cfg.Clients = cfg.Clients[:1] })
	recorded("reload", "kuberelay/operation-changed", `,"bob, carol, dave, local: may no longer use cluster test"]`)
	r.Reload(func(cfg *config.Configuration) { cfg.Audit.File = "" })
	recorded("audit-log", "kuberelay/operation-next", "none")
}
