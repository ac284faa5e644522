package daemon_test

import (
	"net/http"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const levelHeader = "X-Kubernetes-PF-PriorityLevel-UID"

// hideUID has a server deny kube-system, and name a priority level.
func hideUID(s *fakeapi.Server, level string) {
	s.Handle("/readyz", fakeapi.Respond(http.StatusOK, "ok", levelHeader, level))
	s.Handle(clusteruid.Path, fakeapi.Respond(http.StatusForbidden, `{"kind":"Status"}`, levelHeader, level))
}

// wantWrite sends a write, which must get the given status, and reach a server only if that is 201.
func wantWrite(t *testing.T, r *testdaemon.Relay, code int) {
	t.Helper()
	r.Handle("POST "+testdaemon.Pods, fakeapi.Text(http.StatusCreated, "{}"))
	got := r.Do(http.MethodPost, testdaemon.Pods, "{}")
	if received := r.Received("POST "+testdaemon.Pods) > 0; got.Code != code || received != (code == http.StatusCreated) {
		t.Errorf("a write gets %d %s, want %d; a server has received it: %t", got.Code, got.Body, code, received)
	}
}

func TestTheNextProcessKnowsTheClustersPriorityLevels(t *testing.T) {
	t.Parallel()
	for level, c := range map[string]struct {
		cause cause.Cause
		code  int
	}{
		"ours":   {cause.None, http.StatusCreated},
		"theirs": {cause.OtherPriorityLevel, http.StatusServiceUnavailable},
	} {
		t.Run(level, func(t *testing.T) {
			t.Parallel()
			testnet.Test(t, func(t *testing.T) {
				servers := testdaemon.Servers(t, 2)
				hideUID(servers[0], "ours")
				hideUID(servers[1], "ours")
				options := daemon.Options{CacheDirectory: t.TempDir()}
				first := testdaemon.StartWith(t, servers, options)
				first.AwaitState(1, "READY")
				testdaemon.Stop(t, first.Daemon)

				servers[0].Down()
				hideUID(servers[1], level)
				next := testdaemon.StartWith(t, nil, options, func(cfg *config.Configuration) { *cfg = *testdaemon.Configuration(servers) })
				next.Servers = servers
				next.Await("the second server is judged", func() bool {
					s := next.State(1)
					return s.Cause == string(c.cause) && (s.State == "READY" || s.State == "MISCONFIGURED")
				})
				wantWrite(t, next, c.code)
			})
		})
	}
}

func TestAnAnonymousProbeIdentifiesServersThatReturnWithoutTheCredential(t *testing.T) {
	t.Parallel()
	for level, want := range map[string]cause.Cause{"ours": cause.ProbedAnonymously, "theirs": cause.OtherPriorityLevel} {
		t.Run(level, func(t *testing.T) {
			t.Parallel()
			testnet.Test(t, func(t *testing.T) {
				servers := testdaemon.Servers(t, 2)
				for _, s := range servers {
					s.Handle("/readyz", fakeapi.Respond(http.StatusOK, "ok", levelHeader, "ours"))
				}
				r := testdaemon.StartWith(t, servers, daemon.Options{ConfigFile: filepath.Join(t.TempDir(), "config.yaml")})
				r.AwaitState(1, "READY")
				restart := func(i int, level string) {
					servers[i].Down()
					r.AwaitState(i, "DOWN")
					servers[i].RequireToken("another")
					servers[i].Handle("/readyz", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
						response := fakeapi.Respond(http.StatusOK, "ok", levelHeader, level)
						if r.Header.Get("Authorization") != "" {
							response = fakeapi.Unauthorized()
						}
						response.ServeHTTP(w, r)
					}))
					servers[i].Up()
					r.AwaitState(i, "MISCONFIGURED")
				}
				restart(1, level)
				restart(0, "ours")
				r.Await("the first server is probed anonymously, and the second has the cause "+string(want), func() bool {
					return r.State(0).Cause == string(cause.ProbedAnonymously) && r.State(1).Cause == string(want)
				})
			})
		})
	}
}
