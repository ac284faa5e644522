package e2e

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// tenant is a namespace with a pod named web, and a user who has rights nowhere else:
// that user may neither discover the API servers nor list apiservices.
type tenant struct {
	namespace  string
	token      string
	kubeconfig string // for the first server
}

func newTenant(ctx context.Context, t *testing.T) tenant {
	t.Helper()
	var created stored
	check(t, cluster.Do(ctx, http.MethodPost, "/api/v1/namespaces", map[string]any{"metadata": map[string]any{"generateName": "tenant-"}}, &created))
	n := tenant{namespace: created.Metadata.Name}
	var err error
	n.token, err = cluster.CreateOwner(ctx, n.namespace, n.namespace)
	check(t, err)
	alices, err := os.ReadFile(cluster.UserKubeconfig("alice", 0))
	check(t, err)
	n.kubeconfig = filepath.Join(t.TempDir(), "kubeconfig")
	check(t, os.WriteFile(n.kubeconfig, []byte(strings.ReplaceAll(string(alices), cluster.Token("alice"), n.token)), 0o600))
	check(t, cluster.CreatePodIn(ctx, n.namespace, "web"))
	for _, s := range cluster.Servers {
		awaitCode(ctx, t, s, n.token, as{}, "GET", n.path("pods"), http.StatusOK)
	}
	return n
}

// path returns the path of a resource of the core group.
func (n tenant) path(resource string) string {
	return "/api/v1/namespaces/" + n.namespace + "/" + resource
}

// serversFlag names all API servers.
func serversFlag() string { return "--servers=" + strings.ReplaceAll(serverURLs(), " ", "") }

// stored is what tests need of an object or a list.
type stored struct {
	Metadata struct{ Name, ResourceVersion string }
}

func (s stored) version() int {
	version, _ := strconv.Atoi(s.Metadata.ResourceVersion) // 0 if there is none
	return version
}

// hasWatchLists reports whether all API servers serve sendInitialEvents, for which they
// need an etcd that reports its progress on request.
func hasWatchLists() bool {
	for _, s := range cluster.Servers {
		if !s.AtLeast(34) {
			return false
		}
	}
	return os.Getenv(lab.EtcdVariable) == ""
}
