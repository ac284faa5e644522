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
}

// relayPort is that of a host with its own namespace.
const relayPort = 7947

// startService starts three hosts; those in old run the last release.
func startService(t *testing.T, network *meshNetwork, old ...int) *service {
	t.Helper()
	s := &service{}
	files := relayFiles(t)
	alice, loads, clients := meshPeople(t)
	s.mesh = startMesh(t, network, meshOptions{clients: clients, edit: func(n *meshNode) {
		host := network.gossipHost(n.index)
		n.more = fmt.Sprintf(`, relay: {bindAddress: "%s:%s", %s}`, host, network.port(host, relayPort), files[n.index])
		n.setup.listeners[0] = fmt.Sprintf(`{advertiseURL: "https://%s", %s`, n.address, n.setup.listeners[0][1:])
		n.setup.program = kuberelay
		if slices.Contains(old, n.index) {
			n.setup.program = lastRelease(t)
		}
		n.describe()
		n.write(t)
	}})
	s.alice, s.loads = alice, loads
	return s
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

// lastRelease returns the program of the last release, or skips the test.
func lastRelease(t *testing.T) string {
	t.Helper()
	if given := os.Getenv("KUBERELAY_E2E_RELEASE"); given != "" {
		return given
	}
	version, err := lab.LastRelease()
	check(t, err)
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
