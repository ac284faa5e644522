package e2e

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// The service account of the hosts' health checks is deleted, and then the hosts restart in turn.
func TestHostsServeWritesWithoutTheirServiceAccount(t *testing.T) {
	if !longRun {
		t.Skip("builds another release: set KUBERELAY_E2E_LONG=1")
	}
	t.Parallel()
	const account = "health-checks"
	check(t, cluster.CreateServiceAccount(t.Context(), account, "cluster-admin"))
	token, err := cluster.ServiceAccountToken(t.Context(), account)
	check(t, err)

	s := startService(t, newMeshNetwork(t, meshNodes))
	s.nodes[2].end(syscall.SIGTERM)
	s.nodes = s.nodes[:2]
	for _, n := range s.nodes {
		n.end(syscall.SIGTERM)
		n.probeWith(t, token)
		n.start(t)
	}
	user := s.loads[0]
	s.nodes[0].byToken(user) // writes the kubeconfig
	kubeconfig := "--kubeconfig=" + filepath.Join(user.home, "token.kubeconfig")
	var proxies []*relay
	for _, program := range []string{kuberelay, lastRelease(t)} {
		r := startProxyCommand(t, []string{program}, kubeconfig)
		r.awaitAllReady(addresses(s.nodes...), learning)
		proxies = append(proxies, r)
	}

	check(t, cluster.Do(t.Context(), http.MethodDelete, "/api/v1/namespaces/default/serviceaccounts/"+account, nil, nil))
	for _, n := range s.nodes {
		n.awaitRefusal()
	}
	for _, n := range s.nodes {
		n.end(syscall.SIGTERM)
		n.launch(t)
		n.awaitRefusal()
		for _, r := range proxies {
			r.awaitAllReady(addresses(s.nodes...), learning)
			r.namespace() // a write
		}
	}
}

// probeWith gives the node's health checks a token, from its next start on.
func (n *meshNode) probeWith(t *testing.T, token string) {
	t.Helper()
	text := fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
clusters: [{name: c, cluster: {server: "https://%s", tls-server-name: localhost, certificate-authority: %q}}],
users: [{name: u, user: {token: %q}}],
contexts: [{name: c, context: {cluster: c, user: u}}]}`, n.setup.upstreams[0], cluster.CAFile(), token)
	check(t, os.WriteFile(filepath.Join(n.dir, "kubeconfig"), []byte(text), 0o600))
}

// awaitRefusal waits until all servers refuse the node's health checks. A server caches a valid token for 10 s.
func (n *meshNode) awaitRefusal() {
	n.mesh.t.Helper()
	for _, id := range n.setup.upstreams {
		n.awaitState(id, "MISCONFIGURED", time.Minute)
	}
}
