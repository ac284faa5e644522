package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// mesh is a group of `kuberelay serve` processes that gossip. All have the same
// API servers and clients.
type mesh struct {
	t       *testing.T
	network *meshNetwork
	nodes   []*meshNode
	ports   []string // of the gossip
	key     string   // file with the first key

	alice *person   // set by startPeopled, like loads
	loads []*person // one for each node
}

// meshNode is one process of a mesh.
type meshNode struct {
	*served
	mesh    *mesh
	index   int
	keys    []string // files
	label   string
	address string // of its listener
	more    string // further fields of the gossip section, each after a comma
}

// meshOptions configure a mesh.
type meshOptions struct {
	healthCheck string // section of the cluster; default: none
	clients     []string
	alone       bool            // without gossip
	edit        func(*meshNode) // changes a node before it starts; default: nothing
}

const meshNodes = 3

// Ports of nodes that have their own namespaces.
const (
	gossipPort = 7946
	teamPort   = 8443
)

// startMesh starts the nodes and waits until each one sees all others.
func startMesh(t *testing.T, network *meshNetwork, o meshOptions) *mesh {
	t.Helper()
	m := &mesh{t: t, network: network}
	if !o.alone {
		m.key = newGossipKey(t)
		for i := range meshNodes {
			m.ports = append(m.ports, network.port(network.gossipHost(i), gossipPort))
		}
	}
	for i := range meshNodes {
		n := m.newNode(i, o)
		if o.edit != nil {
			o.edit(n)
		}
		n.write(t)
		n.launch(t)
		m.nodes = append(m.nodes, n)
	}
	for _, n := range m.nodes {
		n.awaitAllReady(n.setup.upstreams, waitLimit)
	}
	if !o.alone {
		m.awaitWhole(20 * time.Second)
	}
	return m
}

// newNode configures a node without starting it.
func (m *mesh) newNode(i int, o meshOptions) *meshNode {
	m.t.Helper()
	host := m.network.clientHost(i)
	port := "0"
	if !o.alone { // so that the port stays the same after restarts
		port = m.network.port(host, teamPort)
	}
	certFile, keyFile, err := cluster.IssueServing("mesh-"+host, host)
	check(m.t, err)
	n := &meshNode{mesh: m, index: i, address: net.JoinHostPort(host, port), keys: []string{m.key}}
	n.served = newServed(m.t, setup{
		clients: o.clients,
		listeners: []string{fmt.Sprintf("{name: team, address: %q, mode: shared, cluster: lab, tls: {certFile: %s, keyFile: %s}, identify: [bearer]}",
			n.address, certFile, keyFile)},
		admin:    net.JoinHostPort(host, "0"),
		launcher: m.network.launcher(i),
	})
	var urls []string
	n.setup.upstreams = m.network.servers
	for _, address := range m.network.servers {
		urls = append(urls, "https://"+address)
	}
	text, err := os.ReadFile(cluster.Kubeconfig())
	check(m.t, err)
	kubeconfig := filepath.Join(n.dir, "kubeconfig")
	there := strings.Replace(string(text), fmt.Sprintf("server: %q", cluster.Servers[0].URL()),
		fmt.Sprintf("server: %q\n    tls-server-name: localhost", urls[0]), 1)
	check(m.t, os.WriteFile(kubeconfig, []byte(there), 0o600))
	n.setup.cluster = fmt.Sprintf("{name: lab, kubeconfig: {path: %s}, servers: [%s], discovery: {mode: none}, balancer: {policy: round-robin}%s}",
		kubeconfig, strings.Join(urls, ", "), o.healthCheck)
	n.describe()
	return n
}

// describe updates the gossip section of the setup from the node's fields.
func (n *meshNode) describe() {
	m := n.mesh
	if m.ports == nil {
		return
	}
	var peers []string
	for i, port := range m.ports {
		peers = append(peers, strconv.Quote(net.JoinHostPort(m.network.gossipHost(i), port)))
	}
	own, label := m.network.gossipHost(n.index), n.label
	port := strconv.Itoa(gossipPort)
	if n.index < len(m.ports) {
		port = m.ports[n.index]
	}
	if label == "" {
		label = "e2e"
	}
	n.setup.gossip = fmt.Sprintf("{bindAddress: %q, nodeName: %s, peers: [%s], secretKeyFiles: [%s], label: %s%s}",
		net.JoinHostPort(own, port), nodeName(n.index), strings.Join(peers, ", "), strings.Join(n.keys, ", "), label, n.more)
}

func nodeName(i int) string { return "node-" + strconv.Itoa(1+i) }

// newGossipKey returns a file with a new key.
func newGossipKey(t *testing.T) string {
	t.Helper()
	f, err := os.CreateTemp(cacheDir, "gossip-*.key")
	check(t, err)
	defer f.Close()
	key := runKuberelay(t, "gossip-key")
	if key.code != 0 {
		t.Fatalf("kuberelay gossip-key: %+v", key)
	}
	_, err = f.WriteString(key.stdout)
	check(t, err)
	return f.Name()
}

// useKeys changes the key files in the node's configuration.
func (n *meshNode) useKeys(files ...string) {
	n.keys = files
	n.describe()
	n.write(n.mesh.t)
}

// meshPeer contains the fields of a peer in a node's status that the tests
// check.
type meshPeer struct {
	Name, State, UDP string
	Self             bool
	KeyIDs           []string
	Observations     []struct{ Upstream, State, Through string }
}

// meshStatus contains the fields of a node's status that the tests check.
type meshStatus struct {
	Peers []meshPeer
	daemonStatus
}

// look returns the node's current status. Callers that poll treat an error as
// "not yet".
func (n *meshNode) look() (s meshStatus, err error) {
	resp, err := http.Get(n.Admin + "/api/v1/status")
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	return s, json.NewDecoder(resp.Body).Decode(&s)
}

// peers returns the states of the other nodes, by name.
func (s meshStatus) peers() map[string]string {
	states := make(map[string]string)
	for _, p := range s.Peers {
		if !p.Self {
			states[p.Name] = p.State
		}
	}
	return states
}

// revoked returns the revoked clients.
func (s meshStatus) revoked() (clients []string) {
	for _, c := range s.Clients {
		if c.Revoked {
			clients = append(clients, c.Name)
		}
	}
	slices.Sort(clients)
	return clients
}

// awaitStatus polls the node until ok returns true, and returns how long that
// took.
func (n *meshNode) awaitStatus(what string, limit time.Duration, ok func(meshStatus) bool) time.Duration {
	n.mesh.t.Helper()
	start := time.Now()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		s, err := n.look()
		if err == nil && ok(s) {
			return time.Since(start)
		}
		if time.Since(start) > within(limit) {
			n.mesh.t.Fatalf("%s: %s: not within %v; status %+v, %v", nodeName(n.index), what, within(limit), s, err)
		}
		<-tick.C
	}
}

// awaitPeers waits until the node sees the other nodes in the given states.
func (n *meshNode) awaitPeers(want map[string]string, within time.Duration) time.Duration {
	n.mesh.t.Helper()
	return n.awaitStatus(fmt.Sprintf("peers %v", want), within, func(s meshStatus) bool { return maps.Equal(s.peers(), want) })
}

// awaitWhole waits until every node sees all others alive.
func (m *mesh) awaitWhole(within time.Duration) time.Duration {
	m.t.Helper()
	start := time.Now()
	for _, n := range m.nodes {
		want := make(map[string]string)
		for i := range m.nodes {
			if i != n.index {
				want[nodeName(i)] = "alive"
			}
		}
		n.awaitPeers(want, within-time.Since(start))
	}
	return time.Since(start)
}

// lostNoPeer fails a long run if the node has ever declared a peer dead. On a busy machine, a
// stalled peer is rightly declared dead.
func (n *meshNode) lostNoPeer() {
	n.mesh.t.Helper()
	if failed := n.count("kuberelay_gossip_peer_events_total", `event="failed"`); failed != 0 {
		sized(n.mesh.t.Logf, n.mesh.t.Errorf)("%s has declared peers dead %v times", nodeName(n.index), failed)
	}
}

// admittedNoStranger fails the test if more peers have joined than the two others, and those again
// after a failure.
func (n *meshNode) admittedNoStranger() {
	n.mesh.t.Helper()
	const events = "kuberelay_gossip_peer_events_total"
	if joined := n.count(events, `event="joined"`); joined > meshNodes-1+n.count(events, `event="failed"`) {
		n.mesh.t.Errorf("%v peers have joined %s, want the two others", joined, nodeName(n.index))
	}
}

// believedNoPeer fails the test if the node has had a server DOWN. On a busy machine, the node's
// own probe or request may have timed out.
func (n *meshNode) believedNoPeer() {
	n.mesh.t.Helper()
	for line := range strings.Lines(n.log.String()) {
		if strings.Contains(line, `"API server is DOWN"`) && (longRun || !strings.Contains(line, " in time")) {
			n.mesh.t.Errorf("%s believes its peer: %s", nodeName(n.index), line)
		}
	}
}

// decided contains the operators' decisions that must be in effect.
type decided struct {
	drained []string // upstreams
	revoked []string // clients
}

func (n *meshNode) awaitDecided(want decided, within time.Duration) time.Duration {
	n.mesh.t.Helper()
	return n.awaitStatus(fmt.Sprintf("%+v", want), within, func(s meshStatus) bool {
		return slices.Equal(s.draining(), want.drained) && slices.Equal(s.revoked(), want.revoked)
	})
}

// end sends a signal to the node and waits until its process has exited.
func (n *meshNode) end(with syscall.Signal) {
	n.mesh.t.Helper()
	check(n.mesh.t, n.cmd.Process.Signal(with))
	err := n.process.Wait()
	if with == syscall.SIGTERM && err != nil {
		n.mesh.t.Errorf("%s: SIGTERM: %v", nodeName(n.index), err)
	}
}

// meshRate is the load of each node in requests per second.
var meshRate = sized(6, 20)

// meshLoad is a load on some nodes, each from its own client.
type meshLoad struct {
	loads []*load
	wait  func()
}

// startLoad starts a load on the nodes, which lasts until it is stopped. The
// i-th client calls the i-th node.
func (m *mesh) startLoad(clients []*person, nodes ...*meshNode) *meshLoad {
	m.t.Helper()
	l := &meshLoad{}
	namespace := nodes[0].byToken(clients[nodes[0].index]).namespace()
	stop := make(chan struct{})
	var waits []func()
	for _, n := range nodes {
		p := clients[n.index]
		one := &load{relay: n.byToken(p), namespace: namespace, run: fmt.Sprintf("%s-%d", p.name, time.Now().UnixNano())}
		l.loads = append(l.loads, one)
		waits = append(waits, one.startUntil(meshRate, stop))
	}
	l.wait = sync.OnceFunc(func() {
		close(stop)
		for _, wait := range waits {
			wait()
		}
	})
	m.t.Cleanup(l.wait)
	for _, one := range l.loads {
		one.awaitRequests(meshRate / 2)
	}
	return l
}

// check stops the load and fails the test for every failed request. If a server
// was killed, creates may be reported as lost.
func (l *meshLoad) check(t *testing.T, serverKilled bool) {
	t.Helper()
	l.wait()
	for _, one := range l.loads {
		one.checkReads(t)
		if lost := one.checkCreates(t); lost > 0 && !serverKilled {
			t.Errorf("%d creates are reported as lost, and no server was", lost)
		}
	}
}

// startPeopled starts a mesh with the clients of meshPeople.
func startPeopled(t *testing.T, network *meshNetwork) *mesh {
	t.Helper()
	alice, loads, clients := meshPeople(t)
	m := startMesh(t, network, meshOptions{clients: clients})
	m.alice, m.loads = alice, loads
	return m
}

// startCuttable is like startPeopled, with a network whose links can be cut. If
// that is not possible, it skips the test.
func startCuttable(t *testing.T) *mesh {
	t.Helper()
	network := newMeshNetwork(t, meshNodes)
	if network.name == "" {
		t.Skip("no network namespaces: no link can be cut")
	}
	return startPeopled(t, network)
}

// meshPeople returns alice, who may do little, and a client for each node's
// load, with their entries in the configuration.
func meshPeople(t *testing.T) (alice *person, loads []*person, clients []string) {
	t.Helper()
	names := []string{"alice"}
	for i := range meshNodes {
		names = append(names, "load-"+strconv.Itoa(1+i))
	}
	all := people(t, names...)
	clients = append(clients, all[0].client("shell"))
	for _, p := range all[1:] {
		p.group = "ops"
		clients = append(clients, p.client("all"))
	}
	return all[0], all[1:], clients
}
