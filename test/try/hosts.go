package main

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// configuration is the file of one host. Words in capitals are replaced.
const configuration = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- name: demo
  kubeconfig: {path: DIR/kubeconfig}
credentials:
- {name: alice, tokenFile: DIR/alice.token}
- {name: bob, tokenFile: DIR/bob.token}
- {name: carol, tokenFile: DIR/carol.token}
policies:
- name: view
  rules:
  - {verbs: [get, list, watch], apiGroups: [""], resources: [pods]}
  - {verbs: [get], nonResourceURLs: ["*"]}
clients:
- name: alice
  match: [{tokenSHA256: ALICE}]
  grants: [{cluster: demo, credential: alice, policy: view}]
- name: bob
  match: [{tokenSHA256: BOB}]
  grants: [{cluster: demo, credential: bob, policy: view}]
- name: carol
  match: [{tokenSHA256: CAROL}]
  grants: [{cluster: demo, credential: carol, policy: view}]
listeners:
- {name: api, address: "LISTEN", cluster: demo, mode: shared, identify: [bearer]}
gossip:
  nodeName: HOST
  bindAddress: GOSSIP
  peers: ["PEER"]
  secretKeyFiles: [DIR/gossip.key]
admin: {address: "ADMIN", controlSocket: DIR/HOST.sock}
stateFile: DIR/HOST.json
`

// installation is two hosts of kuberelay serve.
type installation struct {
	dir   string // has their files, and this program under the name kuberelay
	hosts [2]relay
}

// tokenOf returns the token with which a client authenticates to kuberelay.
func tokenOf(client string) string { return client + "-at-kuberelay" }

// credentialOf returns the token with which kuberelay sends a client's requests.
func credentialOf(client string) string { return client + "-at-cluster" }

func (in *installation) path(name string) string { return filepath.Join(in.dir, name) }

func (in *installation) write(t testing.TB, name, content string) {
	if err := os.WriteFile(in.path(name), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

// run runs a command of kuberelay, and returns its output.
func (in *installation) run(t testing.TB, args ...string) string {
	output, err := exec.CommandContext(t.Context(), in.path("kuberelay"), args...).CombinedOutput()
	if err != nil {
		t.Fatalf("kuberelay %s: %v\n%s", args[0], err, output)
	}
	return string(output)
}

// startHosts prints the first host's configuration, and returns when both hosts know each other and all servers.
func startHosts(t testing.TB, c *cluster, out io.Writer) *installation {
	dir, err := os.MkdirTemp("", "try") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	in := &installation{dir: dir}
	self, err := os.Executable()
	kubeconfig, unread := os.ReadFile(c.servers[0].Kubeconfig("a-token"))
	if err := errors.Join(err, unread, os.Symlink(self, in.path("kuberelay"))); err != nil {
		t.Fatal(err)
	}
	in.write(t, "kubeconfig", string(kubeconfig))
	in.write(t, "gossip.key", in.run(t, "gossip-key"))
	hash := func(client string) string {
		in.write(t, client+".token", credentialOf(client))
		return fmt.Sprintf("%x", sha256.Sum256([]byte(tokenOf(client))))
	}
	const anyPort = "127.0.0.1:0"
	gossip := []string{free(t, anyPort), free(t, anyPort)}
	for i, name := range []string{"host-1", "host-2"} {
		listen, address := free(t, anyPort), free(t, anyPort)
		text := strings.NewReplacer("DIR", dir, "HOST", name, "ALICE", hash("alice"), "BOB", hash("bob"), "CAROL", hash("carol"),
			"LISTEN", listen, "ADMIN", address, "GOSSIP", gossip[i], "PEER", gossip[1-i]).Replace(configuration)
		if in.write(t, name+".yaml", text); i == 0 {
			fmt.Fprintf(out, "\nNext, two hosts of kuberelay serve. Their files differ only in names and ports:\n\n# %s\n%s\n",
				in.path(name+".yaml"), text)
		}
		in.hosts[i] = relay{"http://" + listen, "http://" + address}
		in.serve(t, name, func() bool { return in.hosts[i].readyServers() == len(c.servers) })
	}
	await(t, "the hosts have not found each other", func() bool {
		return len(in.hosts[0].status().Peers) == 2 && len(in.hosts[1].status().Peers) == 2
	})
	return in
}

// serve starts a host, and waits until it is ready.
func (in *installation) serve(t testing.TB, name string, ready func() bool) {
	p, err := launch.Start(exec.Command(in.path("kuberelay"), "serve", "--config="+in.path(name+".yaml")))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Stop(time.Minute) }) // Ctrl-C may have ended it
	await(t, name+" has not found all API servers", func() bool {
		select {
		case <-p.Done():
			t.Fatalf("%s does not start:\n%s", name, p.Stderr)
		default:
		}
		return ready()
	})
}
