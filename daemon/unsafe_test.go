package daemon_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestARefusedGrantServesNobodyAndIsReported(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watch := r.Watch(testdaemon.CarolToken)
	r.Reload(func(cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "carol").Grants[0].Refused = true
		cfg.UnsafeSettings = []error{errors.New("carol's user is empty")}
	})
	watch.WantEnd()
	if err := r.Get(testdaemon.Pods+"/p", testdaemon.CarolToken); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("the refused grant: %v, want 401", err)
	}
	if err := r.Get(testdaemon.Pods+"/p", testdaemon.DaveToken); err != nil {
		t.Errorf("another client: %v", err)
	}
	problems := r.Daemon.Status().Problems
	if !slices.ContainsFunc(problems, func(p admin.Problem) bool { return p.Severity == "error" && strings.Contains(p.Cause, "carol's user") }) {
		t.Errorf("the status has no error about the setting: %+v", problems)
	}
}

func TestAPersonDoesNotGetAnothersUserName(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		for team, prefix := range map[string]string{"staff": "corp-", "ops": "corp-ops-"} {
			cfg.Clients = append(cfg.Clients, config.Client{
				Name: team, People: &identify.People{Prefix: prefix},
				Match:  []identify.Match{{Certificate: &identify.CertificateMatch{Organization: team}}},
				Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{User: "{person}"}}},
			})
		}
	})
	for _, c := range []struct {
		name, team string
		code       int
	}{{"ann", "ops", 200}, {"ben", "staff", 200}, {"ops-ann", "staff", 401}} {
		w := r.Connect("tls", r.Certificate(c.name, c.team))
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + "/p HTTP/1.1\nHost: localhost"))
		if got := w.Receive("GET"); got.Code != c.code {
			t.Errorf("%s of %s: %d %s, want %d", c.name, c.team, got.Code, got.Body, c.code)
		}
	}
}
