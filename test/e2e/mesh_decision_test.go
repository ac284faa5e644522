package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// holdsWithin is how soon a decision made on one node must be in effect on all; see [within].
const holdsWithin = time.Second

// TestMeshDecisions drains a server and revokes a client on one node, restarts
// the nodes one by one and all at once, and withdraws both decisions.
func TestMeshDecisions(t *testing.T) {
	pod := newPod(t)
	m := startPeopled(t, newMeshNetwork(t, meshNodes))
	alice, loads := m.alice, m.loads
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	victim := cluster.Servers[1]
	id := m.network.servers[1]

	// According to the API servers' audit logs, in which the user identifies
	// the node.
	running := m.startLoad(loads, m.nodes...)
	tail, err := cluster.TailAudit()
	check(t, err)
	last := make(map[string]time.Time) // when the client's last request to the victim ended
	read := func() {
		t.Helper()
		events, err := tail.Next()
		check(t, err)
		for _, e := range events {
			who := e.ImpersonatedUser
			if e.File == victim.AuditLogFile() && e.Stage == "ResponseComplete" && who != nil && strings.HasPrefix(who.Username, "load-") &&
				e.StageTimestamp.After(last[who.Username]) {
				last[who.Username] = e.StageTimestamp
			}
		}
	}
	await(t, "requests of every node's at "+id, func() bool { read(); return len(last) == 3 })

	drained := time.Now()
	first.must("drain", "lab", id)
	for _, n := range m.nodes {
		n.awaitDecided(decided{drained: []string{id}}, holdsWithin-time.Since(drained))
	}
	t.Logf("drained on node-1: in the status of all nodes after %v", time.Since(drained).Round(time.Millisecond))

	for _, n := range m.nodes {
		records, r := n.record(), n.byToken(loads[n.index])
		for range 2 * len(cluster.Servers) { // the nodes send to each server in turn
			_, header, _, err := r.request(http.MethodGet, "/api/v1/pods?resourceVersion=0", "")
			check(t, err)
			if records.server(header.Get("Audit-Id")).File == victim.AuditLogFile() {
				t.Errorf("%s shows the drain, and still sends to the server", nodeName(n.index))
			}
		}
	}
	namespace := second.byToken(loads[1]).namespace()
	theirs := []*streams{
		openStreams(t, second.byToken(alice), "alice", namespace, pod),
		openStreams(t, third.byToken(alice), "alice", namespace, pod),
	}
	others := third.byToken(loads[2]).startKubectl("get", "configmaps", "-w", "-n", namespace)

	cause := time.Now()
	first.must("revoke", "alice", "--reason=laptop stolen")
	for i, s := range theirs {
		s.watch.endsWithin(t, fmt.Sprintf("alice's watch on node-%d", 2+i), cause)
		s.shell.endsWithin(t, fmt.Sprintf("alice's exec on node-%d", 2+i), cause)
	}
	holds := decided{drained: []string{id}, revoked: []string{"alice"}}
	check(t, cluster.Create(t.Context(), "/api/v1/namespaces/"+namespace+"/configmaps", map[string]any{"metadata": map[string]any{"name": "others"}}))
	others.expect(t, "others")
	for _, n := range m.nodes {
		n.awaitDecided(holds, 0)
		n.refuses(alice)
	}

	// The load continues: after a second, none of it may reach the server.
	pause := time.NewTimer(2*holdsWithin - time.Since(drained))
	<-pause.C
	read()
	for who, at := range last {
		measured(t, "the last request of "+who+" at the drained server ended", at.Sub(drained), holdsWithin)
	}
	running.check(t, false)

	m.restartEach(holds, alice)
	m.restartAll(holds, alice)
	m.takeBackWhileAway(id, alice)
	m.revokeForAWhile(alice)
	m.revokeWhileAway(alice)
}

// restartEach restarts one node after another.
func (m *mesh) restartEach(holds decided, alice *person) {
	m.t.Helper()
	for _, n := range m.nodes {
		n.end(syscall.SIGTERM)
		n.launch(m.t)
		n.refuses(alice)
		n.awaitDecided(holds, 0)
		n.awaitAllReady(n.setup.upstreams, waitLimit)
	}
	m.awaitWhole(20 * time.Second)
	for _, n := range m.nodes {
		n.awaitDecided(holds, 0)
	}
}

// restartAll stops all nodes before it starts the first one again, so that the
// decisions exist only in the state files.
func (m *mesh) restartAll(holds decided, alice *person) {
	m.t.Helper()
	for i, n := range m.nodes {
		n.end([]syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGKILL}[i])
	}
	for _, n := range m.nodes {
		n.launch(m.t)
		n.refuses(alice)
		n.awaitDecided(holds, 0)
	}
	m.awaitWhole(20 * time.Second)
	for _, n := range m.nodes {
		n.awaitDecided(holds, 0)
	}
}

// takeBackWhileAway withdraws all decisions while the second node is down,
// whose state file still has them. When it returns, the only other node is the
// first one, which has been restarted and learned of the withdrawal from the
// third.
func (m *mesh) takeBackWhileAway(id string, alice *person) {
	m.t.Helper()
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	second.end(syscall.SIGTERM)
	cause := time.Now()
	third.must("undrain", "lab", id)
	third.must("revoke", "alice", "--lift")
	first.awaitDecided(decided{}, holdsWithin)
	m.t.Logf("taken back on node-3: on node-1 after %v", time.Since(cause).Round(time.Millisecond))
	third.end(syscall.SIGTERM)
	first.end(syscall.SIGKILL)
	first.launch(m.t)
	first.awaitDecided(decided{}, 0)
	begun := time.Now()
	second.launch(m.t)
	second.awaitDecided(decided{}, 10*time.Second)
	m.t.Logf("and on node-2, which was away, %v after its start", time.Since(begun).Round(time.Millisecond))
	third.launch(m.t)
	m.awaitWhole(20 * time.Second)
	for _, n := range m.nodes {
		n.awaitAllReady(n.setup.upstreams, waitLimit)
		n.awaitDecided(decided{}, 0)
		n.allows(alice)
	}
}

// revokeForAWhile makes a temporary revocation, which must expire on all nodes.
func (m *mesh) revokeForAWhile(alice *person) {
	m.t.Helper()
	length := 2 * time.Second
	var cause time.Time
	over := func() bool { return time.Since(cause) > length }
	for ; ; length *= 2 { // until the machine is quick enough to see it on all nodes
		cause = time.Now()
		m.nodes[1].must("revoke", "alice", "--for="+length.String())
		for _, n := range m.nodes {
			n.awaitStatus("the revocation", holdsWithin, func(s meshStatus) bool { return len(s.revoked()) > 0 || over() })
			if code := n.code(alice); code != http.StatusUnauthorized && !over() {
				m.t.Errorf("%s answers alice with HTTP %d, want 401", nodeName(n.index), code)
			}
		}
		if !over() {
			break
		}
		if length >= within(2*time.Second) {
			m.t.Fatalf("a revocation for %v was over before all nodes had it", length)
		}
	}
	for _, n := range m.nodes {
		n.awaitDecided(decided{}, length+holdsWithin)
		n.allows(alice)
	}
	took := time.Since(cause)
	m.t.Logf("a revocation for %v was over on all nodes after %v", length, took.Round(time.Millisecond))
	if took < length {
		m.t.Errorf("it was over after %v", took)
	}
}

// revokeWhileAway revokes a client while the third node is down.
func (m *mesh) revokeWhileAway(alice *person) {
	m.t.Helper()
	first, second, third := m.nodes[0], m.nodes[1], m.nodes[2]
	third.end(syscall.SIGKILL)
	second.must("revoke", "alice")
	revoked := decided{revoked: []string{"alice"}}
	first.awaitDecided(revoked, holdsWithin)
	begun := time.Now()
	third.launch(m.t)
	third.awaitDecided(revoked, 10*time.Second)
	m.t.Logf("a revocation on node-3, which was away, %v after its start", time.Since(begun).Round(time.Millisecond))
	third.refuses(alice)
}

// code returns the status of the node's response to a harmless request of the
// person.
func (n *meshNode) code(p *person) int {
	n.mesh.t.Helper()
	code, _, _, err := n.byToken(p).request(http.MethodGet, "/api/v1/namespaces/default/pods", "")
	check(n.mesh.t, err)
	return code
}

func (n *meshNode) refuses(p *person) {
	n.mesh.t.Helper()
	if code := n.code(p); code != http.StatusUnauthorized {
		n.mesh.t.Errorf("%s answers %s with HTTP %d, want 401", nodeName(n.index), p.name, code)
	}
}

func (n *meshNode) allows(p *person) {
	n.mesh.t.Helper()
	if code := n.code(p); code != http.StatusOK {
		n.mesh.t.Errorf("%s answers %s with HTTP %d, want 200", nodeName(n.index), p.name, code)
	}
}

// await polls until ok returns true.
var await = polling.Schedule{Interval: pollEvery, Timeout: waitLimit}.UntilTrue
