package stacked

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
)

// front is what stands between the client and the API servers.
type front struct {
	name  string
	start func(t *testing.T) (url string)
}

var fronts = []front{
	{"HAProxy", startHAProxy},
	{"proxy", func(t *testing.T) string { return startProxy(t) }},
	{"passthrough", func(t *testing.T) string { return startPassthrough(t, cluster.Nodes[0].Kubeconfig()) }},
}

const (
	frontAddress = "127.0.0.1:8001"
	adminAddress = "127.0.0.1:9801"
)

// haproxyConfig is set up to fail over quickly. docs/compare.md quotes it.
const haproxyConfig = `listen api
  bind 127.0.0.1:8001
  mode tcp
  maxconn 1000
  timeout connect 5s
  timeout client 1h
  timeout server 1h
  option redispatch 1
  option httpchk GET /readyz
  default-server check check-ssl verify none inter 1s fall 2 on-marked-down shutdown-sessions
`

func startHAProxy(t *testing.T) string {
	config := "global\n  maxconn 1000\n" + haproxyConfig
	for i, n := range cluster.Nodes {
		config += fmt.Sprintf("  server node%d %s\n", i, n.Address())
	}
	start(t, "haproxy", "-db", "-f", write(t, config))
	return "https://" + frontAddress
}

func startProxy(t *testing.T, flags ...string) string {
	args := []string{"proxy", "--kubeconfig=" + cluster.Nodes[0].Kubeconfig(), "--admin-address=" + adminAddress}
	startKuberelay(t, append(args, flags...)...)
	return "http://" + frontAddress
}

func startPassthrough(t *testing.T, kubeconfig string) string {
	startServe(t, kubeconfig, fmt.Sprintf("listeners: [{name: api, address: %q, mode: passthrough, cluster: lab}]", frontAddress))
	return "https://" + frontAddress
}

// startShared serves the user who runs the tests, with a credential of that user's own.
func startShared(t *testing.T, kubeconfig string) string {
	startServe(t, kubeconfig, fmt.Sprintf(`listeners: [{name: api, address: %q, mode: shared, cluster: lab, identify: [uid]}]
credentials: [{name: own, kubeconfig: {path: %q}}]
policies: [{name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}, {verbs: ["*"], nonResourceURLs: ["*"]}]}]
defaultLimits: {requestsPerSecond: 0, maxInFlight: 0}
clients: [{name: user, match: [{uid: %d}], grants: [{cluster: lab, credential: own, policy: all}]}]`,
		frontAddress, cluster.Nodes[0].Kubeconfig(), os.Getuid()))
	return "http://" + frontAddress
}

// startServe runs kuberelay serve with a kubeconfig for its health checks, and further sections of its
// configuration.
func startServe(t *testing.T, kubeconfig, sections string) {
	// As in docs/passthrough.md, the servers are verified for a name that all of them have.
	text, err := os.ReadFile(kubeconfig)
	check(t, err)
	named := strings.Replace(string(text), "    server:", "    tls-server-name: "+lab.StackedEndpoint+"\n    server:", 1)
	startKuberelay(t, "serve", "--config="+write(t, fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: lab, kubeconfig: {path: %q}}]
admin: {address: %q}
%s
`, write(t, named), adminAddress, sections)))
}

// startKuberelay returns when kuberelay has discovered all nodes.
func startKuberelay(t *testing.T, args ...string) {
	start(t, os.Getenv(binaryVariable), args...)
	admin := newClient(t, "http://"+adminAddress)
	await(t, "kuberelay to use all API servers", func() error {
		status, err := admin.send(t.Context(), http.MethodGet, "/api/v1/status", "")
		if err == nil && !strings.Contains(status, "failover between 3 API servers") {
			err = fmt.Errorf("the status is %s", status)
		}
		return err
	})
}

// start runs a program until the test ends, and then logs its output.
func start(t *testing.T, program string, args ...string) {
	var output strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	cmd.Env = []string{"HOME=" + t.TempDir()} // without the caller's HTTPS_PROXY and caches
	check(t, cluster.StartChild(cmd))
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		t.Log("\n" + output.String())
	})
}

func write(t *testing.T, content string) (path string) {
	path = filepath.Join(t.TempDir(), "config")
	check(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
