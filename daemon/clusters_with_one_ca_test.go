package daemon_test

import (
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// refuseCredential has a server refuse every token, and serve /readyz to anonymous requests.
func refuseCredential(s *fakeapi.Server) {
	s.RequireToken("another")
	s.Handle("/readyz", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response := fakeapi.Text(http.StatusOK, "ok")
		if r.Header.Get("Authorization") != "" {
			response = fakeapi.Unauthorized()
		}
		response.ServeHTTP(w, r)
	}))
}

// withSecondCluster adds a cluster with one API server.
func withSecondCluster(s *fakeapi.Server) func(*config.Configuration) {
	return func(cfg *config.Configuration) {
		second := cfg.Clusters[0]
		second.Name = "second"
		second.Connection.Load = func() (*rest.Config, error) {
			return &rest.Config{Host: s.URL, BearerToken: testdaemon.Token, CAData: s.CAPEM}, nil
		}
		cfg.Clusters = append(cfg.Clusters, second)
	}
}

// Without a working credential, kuberelay cannot read a server's UID, and has only its certificate.
func TestACAVerifiesNoServerIfAnotherClusterHasThatCA(t *testing.T) {
	t.Parallel()
	ca := fakeapi.NewCA(t)
	for name, c := range map[string]struct {
		second fakeapi.Options
		want   cause.Cause
	}{
		"the second cluster has its own CA":  {fakeapi.Options{UID: "second"}, cause.ProbedAnonymously},
		"the second cluster has the same CA": {fakeapi.Options{UID: "second", CA: ca}, cause.Unauthorized},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			known := fakeapi.New(t, fakeapi.Options{CA: ca})
			late := fakeapi.New(t, fakeapi.Options{CA: ca})
			late.Down()
			serve := daemon.Options{ConfigFile: filepath.Join(t.TempDir(), "config.yaml")} // a user's proxy never omits its credential
			r := testdaemon.StartWith(t, []*fakeapi.Server{known}, serve, testdaemon.QuickProbes, withSecondCluster(fakeapi.New(t, c.second)),
				func(cfg *config.Configuration) { cfg.Clusters[0].Servers = []string{late.URL} })
			r.Servers = append(r.Servers, late)
			testdaemon.AwaitStatus(t, r.Daemon, "the second cluster is ready", func(s admin.Status) bool { return s.Clusters[1].Ready })

			refuseCredential(known)
			refuseCredential(late)
			r.Await("probes omit the credential", func() bool { return r.State(0).Cause == string(cause.ProbedAnonymously) })
			late.Up()
			r.Await("the late server is probed without the credential", func() bool {
				anonymous := slices.DeleteFunc(late.Requests("/readyz"), func(q fakeapi.Request) bool { return q.Header.Get("Authorization") != "" })
				return len(anonymous) >= 3
			})
			r.Await("the late server has the cause "+string(c.want), func() bool { return r.State(1).Cause == string(c.want) })
		})
	}
}
