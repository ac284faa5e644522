//go:build slow

package daemon_test

import (
	"os"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const staysLine = "no longer leads to the cluster"

// startPinned starts a daemon that keeps the cluster of a server, and waits until it has read the
// cluster's UID. replace puts another file in the kubeconfig's place.
func startPinned(t *testing.T, s *fakeapi.Server) (r *testdaemon.Relay, replace func(file string)) {
	path := s.Kubeconfig("first-token")
	s.Handle("DELETE *", fakeapi.Text(200, "first"))
	r = testdaemon.Start(t, []*fakeapi.Server{s}, func(cfg *config.Configuration) {
		cfg.Clusters[0].Connection = config.Connection{
			Load:   func() (*rest.Config, error) { return clientcmd.BuildConfigFromFlags("", path) },
			Files:  func() []string { return []string{path} },
			Pinned: true,
		}
	})
	s.AwaitDone("GET /api/v1/namespaces/kube-system", 1)
	return r, func(file string) {
		if err := os.Rename(file, path); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAPinnedClusterStaysWhenAnotherKubeconfigIsCopiedOver(t *testing.T) {
	t.Parallel()
	first, second := fakeapi.New(t, fakeapi.Options{UID: "first"}), fakeapi.New(t, fakeapi.Options{UID: "second"})
	r, replace := startPinned(t, first)
	replace(second.Kubeconfig("second-token"))
	r.Await("the daemon says that it stays", func() bool { return r.Logs.FilterMessageSnippet(staysLine).Len() > 0 })
	// A 401 has the kubeconfig read again at once.
	first.Handle("DELETE *", fakeapi.Unauthorized(), fakeapi.Text(200, "first"))
	r.Do("DELETE", testdaemon.Pods, "")
	if got := r.Do("DELETE", testdaemon.Pods, ""); got.Body != "first" {
		t.Errorf("a write: %+v", got)
	}
	for server, token := range map[*fakeapi.Server]string{first: "Bearer first-token", second: "Bearer second-token"} {
		for _, request := range server.Requests() {
			if got := request.Header.Get("Authorization"); got != "" && got != token {
				t.Errorf("%s %s came with the other cluster's token", request.Method, request.Target)
			}
		}
	}
	if got := second.Requests(); len(got) != 1 || got[0].Method != "GET" {
		t.Errorf("the other cluster got %+v, want one GET", got)
	}
	if n := r.Logs.FilterMessageSnippet(staysLine).Len(); n != 1 {
		t.Errorf("%d lines about staying, want 1", n)
	}
}

// The kubeconfig gets the new authority before the server does, and no file ever lists both.
func TestAPinnedClusterTakesANewAuthority(t *testing.T) {
	t.Parallel()
	s := fakeapi.New(t, fakeapi.Options{})
	r, replace := startPinned(t, s)
	next := fakeapi.NewCA(t)
	s.CAPEM = next.PEM
	replace(s.Kubeconfig("second-token"))
	r.Await("the daemon says that it stays", func() bool { return r.Logs.FilterMessageSnippet(staysLine).Len() > 0 })
	if got := r.Do("DELETE", testdaemon.Pods, ""); got.Code != 200 {
		t.Errorf("before the server has its new certificate: %+v", got)
	}
	s.CA = next
	s.SetCertificate(fakeapi.GoodCertificate)
	s.RequireToken("second-token")
	s.CutConnections()
	r.Await("a write succeeds", func() bool { return r.Do("DELETE", testdaemon.Pods, "").Code == 200 })
}

func TestAReloadLogsWhatLeadsToAnotherCluster(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	lines := func() int {
		return r.Logs.FilterMessageSnippet("from now on").Len()
	}
	r.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], r.Servers[0]) })
	if lines() != 0 {
		t.Error("another kubeconfig for the same server is logged as a switch")
	}
	r.Reload(func(cfg *config.Configuration) {
		pointAt(&cfg.Clusters[0], r.Other)
		cfg.Clusters[0].Kubeconfig.Path = "/third"
	})
	if lines() != 1 {
		t.Errorf("%d lines after a cluster got another server, want 1", lines())
	}
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[0].Cluster = "other" })
	if n := r.Logs.FilterMessageSnippet("the listener serves another cluster").Len(); n != 1 {
		t.Errorf("%d lines after a listener got another cluster, want 1", n)
	}
}
