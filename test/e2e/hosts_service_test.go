package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/test/lab"
)

// service is a mesh whose hosts advertise their listeners and relay for each other.
type service struct {
	*mesh
	plain []string // each host's listener, as a release knows it
	relay []string // each host's relay section
}

// relayPort is that of a host with its own namespace.
const relayPort = 7947

// startService starts three hosts; those in old run the release.
func startService(t *testing.T, network *meshNetwork, old ...int) *service {
	t.Helper()
	s := &service{}
	files := relayFiles(t)
	alice, loads, clients := meshPeople(t)
	s.mesh = startMesh(t, network, meshOptions{clients: clients, edit: func(n *meshNode) {
		host := network.gossipHost(n.index)
		s.plain = append(s.plain, n.setup.listeners[0])
		s.relay = append(s.relay, fmt.Sprintf(`, relay: {bindAddress: "%s:%s", %s}`, host, network.port(host, relayPort), files[n.index]))
		s.install(n, slices.Contains(old, n.index))
	}})
	s.alice, s.loads = alice, loads
	return s
}

// install gives a host the release or the program under test for its next start, each with
// the fields that it knows.
func (s *service) install(n *meshNode, old bool) {
	t := n.mesh.t
	t.Helper()
	if old {
		n.setup.program, n.setup.listeners[0], n.more = release(t, oldestRelease), s.plain[n.index], ""
	} else {
		n.setup.program, n.more = kuberelay, s.relay[n.index]
		n.setup.listeners[0] = fmt.Sprintf(`{advertiseURL: "https://%s", %s`, n.address, s.plain[n.index][1:])
	}
	n.describe()
	n.write(t)
}

// startClient runs `kuberelay proxy` with a kubeconfig that names only the first host. It
// sends to each host in turn, so that each has requests and watches to lose.
func (s *service) startClient(cache string) *relay {
	s.t.Helper()
	p := s.loads[0]
	s.nodes[0].byToken(p) // writes the kubeconfig
	return startRelayWith(s.t, []string{"env", "XDG_CACHE_HOME=" + cache},
		"--kubeconfig="+filepath.Join(p.home, "token.kubeconfig"), "--policy=round-robin")
}

// addresses returns the hosts' names in a client's status.
func addresses(nodes ...*meshNode) (all []string) {
	for _, n := range nodes {
		all = append(all, n.address)
	}
	return all
}

// relayFiles makes an authority and each host's certificate, and returns their fields of the
// hosts' relay sections.
func relayFiles(t *testing.T) (fields []string) {
	t.Helper()
	dir := t.TempDir()
	ca := pki.NewAuthority("relays")
	caFile, _, err := ca.Write(dir, "ca")
	check(t, err)
	for i := range meshNodes {
		name := nodeName(i)
		certFile, keyFile, err := ca.Issue(name, pki.Relay(name)).Write(dir, name)
		check(t, err)
		fields = append(fields, fmt.Sprintf("certFile: %s, keyFile: %s, caFile: %s", certFile, keyFile, caFile))
	}
	return fields
}

// oldestRelease is the oldest release whose hosts must work with today's.
const oldestRelease = "v0.1.0"

// release returns the program of a release, or skips the test.
func release(t *testing.T, version string) string {
	t.Helper()
	if given := os.Getenv("KUBERELAY_E2E_RELEASE"); given != "" {
		return given
	}
	program, err := buildRelease(t.Context(), version)
	if errors.Is(err, lab.ErrNoHistory) {
		t.Skipf("%v; or name the program in KUBERELAY_E2E_RELEASE", err)
	}
	check(t, err)
	return program
}

// buildingRelease lets one test at a time build a release.
var buildingRelease sync.Mutex

// buildRelease builds a release from git's history, and keeps it with the lab's programs.
func buildRelease(ctx context.Context, version string) (string, error) {
	buildingRelease.Lock()
	defer buildingRelease.Unlock()
	dir, err := lab.CacheDir()
	if err != nil {
		return "", err
	}
	program := filepath.Join(dir, "kuberelay-"+version)
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	source, err := os.MkdirTemp(cacheDir, "release-")
	if err != nil {
		return "", err
	}
	if err := lab.ExtractRelease(ctx, version, source); err != nil {
		return "", err
	}
	const script = `go -C "$1" build -pgo=off -buildvcs=false -ldflags=-w -o "$2.$$" ./cmd/kuberelay && mv "$2.$$" "$2"`
	if out, err := exec.CommandContext(ctx, "sh", "-c", script, "sh", source, program).CombinedOutput(); err != nil {
		return "", fmt.Errorf("build release %s: %w\n%s", version, err, out)
	}
	return program, nil
}
