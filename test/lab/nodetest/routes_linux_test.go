package nodetest

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// route is a way to the cluster.
type route struct {
	name   string
	server string
	flags  []string // for kubectl and kuberelay forward
	config string   // the flag for the commands that ask a kuberelay serve

	kuberelay *os.Process // that the client connects to
}

func (r route) kubectl(t *testing.T, args ...string) *exec.Cmd {
	return command(t, slices.Concat([]string{cluster.Paths.Kubectl, "--cache-dir=" + filepath.Join(cluster.Dir, "cache")}, r.flags, args)...)
}

// operate runs an operator's command at the route's host.
func (r route) operate(t *testing.T, code int, args ...string) string {
	t.Helper()
	return run(t, code, command(t, slices.Concat([]string{*binary}, args, []string{r.config})...))
}

func direct() route {
	return route{name: "direct", server: cluster.Servers[0].URL(), flags: []string{"--kubeconfig=" + cluster.Kubeconfig()}}
}

// process is a program that runs until the test ends.
type process struct {
	*launch.Process
	cmd *exec.Cmd
}

func start(t *testing.T, args ...string) process {
	t.Helper()
	cmd := command(t, args...)
	p, err := launch.Start(cmd)
	check(t, err)
	t.Cleanup(func() {
		if p.Wait(); t.Failed() { // it is killed with the test's context
			t.Logf("the end of the log of %s:\n%s", args[1], p.Stderr.String()[max(0, len(p.Stderr.String())-1000):])
		}
	})
	return process{p, cmd}
}

func proxy(t *testing.T, flags ...string) route {
	t.Helper()
	args := []string{*binary, "proxy", "--kubeconfig=" + cluster.Kubeconfig(), "--port=0", "--policy=round-robin", "--reject-paths=^$"}
	p := start(t, append(args, flags...)...)
	address, err := p.Address(step(t), launch.Proxy)
	check(t, err)
	return route{name: "proxy", server: "http://" + address, flags: []string{"--server=http://" + address}, kuberelay: p.cmd.Process}
}

const token = "kuberelay_0123456789abcdefghijklmnopqrstuvwxyzABCDEFG"

const configFormat = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: lab, kubeconfig: {path: %[1]s}}]
credentials: [{name: admin, kubeconfig: {path: %[1]s}}]
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}, {verbs: ["*"], nonResourceURLs: ["*"]}]}
clients:
- {name: ann, match: [{tokenSHA256: %[2]x}], grants: [{cluster: lab, credential: admin, policy: all, record: %[8]t}]}
listeners:
- {name: team, address: "%[3]s", mode: shared, cluster: lab, identify: [bearer], tls: {certFile: %[4]s, keyFile: %[5]s}}
recording: {directory: %[6]s/sessions}
admin: {controlSocket: %[6]s/control}
stateFile: %[6]s/state.json
%[7]s
`

// serve starts a host that records the shells of its client ann. The address is in the lab's own
// network namespace, so no other program has it. prefix is put before the command.
func serve(t *testing.T, address, moreConfig string, prefix ...string) route {
	t.Helper()
	return startHost(t, address, moreConfig, true, prefix...)
}

// startHost is like serve, for a host that need not record.
func startHost(t *testing.T, address, moreConfig string, record bool, prefix ...string) route {
	t.Helper()
	dir := t.TempDir()
	host, _, _ := strings.Cut(address, ":")
	cert, key, err := cluster.IssueServing(address, host)
	check(t, err)
	config := fmt.Appendf(nil, configFormat, cluster.Kubeconfig(), sha256.Sum256([]byte(token)), address, cert, key, dir, moreConfig, record)
	check(t, os.Mkdir(dir+"/sessions", 0o700))
	check(t, os.WriteFile(dir+"/config.yaml", config, 0o600))
	r := route{name: "serve", server: "https://" + address, config: "--config=" + dir + "/config.yaml"}
	r.flags = []string{"--server=" + r.server, "--certificate-authority=" + cluster.CAFile(), "--token=" + token}
	p := start(t, append(prefix, *binary, "serve", r.config)...)
	r.kuberelay = p.cmd.Process
	eventually(t, "the host reaches the cluster", func() bool {
		select {
		case <-p.Done():
			t.Fatal("kuberelay serve has ended")
		default:
		}
		return strings.Contains(p.Stderr.String(), "READY") && r.kubectl(t, "get", "--raw=/api").Run() == nil
	})
	return r
}

// relay starts a host in a network namespace without the API servers, and a peer that relays for it.
func relay(t *testing.T) route {
	t.Helper()
	for line := range strings.SplitSeq("netns add far; link add near up type veth peer name far netns far; address add 192.0.2.1/24 dev near;"+
		"-n far address add 192.0.2.2/24 dev far; -n far link set far up; -n far link set lo up", ";") {
		run(t, 0, command(t, append([]string{"ip"}, strings.Fields(line)...)...))
	}
	dir, authority := t.TempDir(), pki.NewAuthority("relay")
	check(t, os.WriteFile(dir+"/ca.crt", authority.PEM, 0o600))
	check(t, os.WriteFile(dir+"/gossip.key", []byte(run(t, 0, command(t, *binary, "gossip-key"))), 0o600))
	gossip := func(name, address string) string {
		cert, key, err := authority.Issue(name, func(c *x509.Certificate) {
			c.URIs = []*url.URL{{Scheme: "kuberelay", Opaque: "relay:" + name}}
			c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
		}).Write(dir, name)
		check(t, err)
		return fmt.Sprintf(`gossip: {nodeName: %s, bindAddress: "%s:7946", peers: ["192.0.2.1:7946"], secretKeyFiles: [%s/gossip.key],
  relay: {bindAddress: "%[2]s:7947", caFile: %[3]s/ca.crt, certFile: %s, keyFile: %s}}`, name, address, dir, cert, key)
	}
	serve(t, "192.0.2.1:8443", gossip("near", "192.0.2.1"))
	r := serve(t, "192.0.2.2:8443", gossip("far", "192.0.2.2"), "ip", "netns", "exec", "far")
	r.name = "relay"
	return r
}

// overSPDY makes kubectl speak SPDY in place of WebSocket.
const overSPDY = "KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false"
