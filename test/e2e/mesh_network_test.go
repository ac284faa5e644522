package e2e

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// meshNetwork is the network of a mesh. Each node has its own network namespace
// with two links: one to its peers, and one to the API servers and clients,
// which are in the tests' namespace. Another namespace contains the two
// bridges, so that this machine's packet filters do not affect them.
//
// If the tests may not create namespaces, the nodes use 127.0.0.1, 127.0.0.2
// and so on, and links cannot be cut.
type meshNetwork struct {
	t       *testing.T
	name    string   // prefix of the namespaces' names; empty: no namespaces
	subnet  int      // the third octet of the clients' network
	servers []string // host:port of the API servers, as seen from the nodes
}

// The nodes' addresses. gossipHost's network (RFC 5737) exists only in their
// namespaces.
func (n *meshNetwork) gossipHost(i int) string {
	if n.name == "" {
		return loopbackHost(i)
	}
	return "192.0.2." + strconv.Itoa(1+i)
}

func (n *meshNetwork) clientHost(i int) string {
	if n.name == "" {
		return loopbackHost(i)
	}
	return fmt.Sprintf("10.77.%d.%d", n.subnet, 1+i)
}

// testsHost returns the address at which the nodes reach the API servers.
func (n *meshNetwork) testsHost() string { return fmt.Sprintf("10.77.%d.254", n.subnet) }

func loopbackHost(i int) string { return "127.0.0." + strconv.Itoa(1+i) }

// launcher returns a command prefix that runs a command in the i-th node's
// namespace.
func (n *meshNetwork) launcher(i int) []string {
	if n.name == "" {
		return nil
	}
	return []string{"ip", "netns", "exec", n.namespace(i)}
}

// port returns the port that a node listens on: the wanted one if it has its
// own namespace, otherwise a free one.
func (n *meshNetwork) port(host string, wanted int) string {
	n.t.Helper()
	if n.name != "" {
		return strconv.Itoa(wanted)
	}
	for {
		l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
		check(n.t, err)
		_, port, err := net.SplitHostPort(l.Addr().String())
		check(n.t, err)
		c, err := net.ListenPacket("udp", net.JoinHostPort(host, port))
		l.Close()
		if err == nil {
			c.Close()
			return port
		}
	}
}

func (n *meshNetwork) namespace(i int) string { return n.name + "-" + strconv.Itoa(1+i) }
func (n *meshNetwork) bridges() string        { return n.name + "-bridges" }

// newMeshNetwork creates a network for the nodes, which exists until the test
// ends.
func newMeshNetwork(t *testing.T, nodes int) *meshNetwork {
	t.Helper()
	n := &meshNetwork{t: t}
	if err := namespacesWork(); err != nil {
		t.Logf("no network namespaces (%v): the nodes are on 127.0.0.1, 127.0.0.2 and so on, and tests that cut a link are skipped", err)
		n.servers = serverIDs()
		return n
	}
	n.name, n.subnet = nextMeshNetwork()
	t.Cleanup(func() {
		for i := range nodes {
			_ = exec.Command("ip", "netns", "delete", n.namespace(i)).Run() // it may not have been created
		}
		check(t, ip("netns", "delete", n.bridges()))
	})
	check(t, n.build(nodes))
	for _, s := range cluster.Servers {
		address, closeDoor, err := s.Expose(n.testsHost())
		check(t, err)
		t.Cleanup(closeDoor)
		n.servers = append(n.servers, address)
	}
	return n
}

// build creates the namespaces and links.
func (n *meshNetwork) build(nodes int) error {
	if err := ip("netns", "add", n.bridges()); err != nil {
		return err
	}
	outside := n.name // of the tests' end of the link to the clients' bridge
	host := []string{
		fmt.Sprintf("link add %s type veth peer name outside netns %s", outside, n.bridges()),
		fmt.Sprintf("addr add %s/24 dev %s", n.testsHost(), outside),
		fmt.Sprintf("link set %s up", outside),
	}
	bridges := []string{
		"link add gossip type bridge", "link set gossip up", "link add clients type bridge", "link set clients up",
		"link set outside master clients up",
	}
	for i := range nodes {
		if err := ip("netns", "add", n.namespace(i)); err != nil {
			return err
		}
		bridges = append(
			bridges,
			fmt.Sprintf("link add %s type veth peer name gossip netns %s", gossipLink(i), n.namespace(i)),
			fmt.Sprintf("link set %s master gossip up", gossipLink(i)),
			fmt.Sprintf("link add %s type veth peer name clients netns %s", clientsLink(i), n.namespace(i)),
			fmt.Sprintf("link set %s master clients up", clientsLink(i)),
		)
	}
	if err := errors.Join(ipBatch("", host...), ipBatch(n.bridges(), bridges...)); err != nil {
		return err
	}
	for i := range nodes {
		err := ipBatch(
			n.namespace(i), "link set lo up",
			fmt.Sprintf("addr add %s/24 dev gossip", n.gossipHost(i)), "link set gossip up",
			fmt.Sprintf("addr add %s/24 dev clients", n.clientHost(i)), "link set clients up",
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// gossipLink returns the name of the bridge's end of a node's link to its
// peers.
func gossipLink(i int) string { return "gossip" + strconv.Itoa(i) }

// clientsLink returns the same for the link to API servers and clients.
func clientsLink(i int) string { return "clients" + strconv.Itoa(i) }

// cut cuts a link: packets are lost, and connections are not refused.
func (n *meshNetwork) cut(link string) {
	n.t.Helper()
	check(n.t, ip("-n", n.bridges(), "link", "set", link, "down"))
}

// mend restores a link.
func (n *meshNetwork) mend(link string) {
	n.t.Helper()
	check(n.t, ip("-n", n.bridges(), "link", "set", link, "up"))
}

// blockUDP drops UDP packets between two nodes at the receiving end, in both
// directions; TCP still works. It uses routing rules instead of a packet
// filter: they can match protocols (ip-rule(8)) if the rule for local addresses
// is no longer the first.
func (n *meshNetwork) blockUDP(a, b int) {
	n.t.Helper()
	for _, pair := range [][2]int{{a, b}, {b, a}} {
		check(n.t, ipBatch(
			n.namespace(pair[0]), "rule add pref 100 lookup local", "rule del pref 0",
			fmt.Sprintf("rule add pref 10 iif gossip ipproto udp from %s blackhole", n.gossipHost(pair[1])),
		))
	}
}

// unblockUDP reverts blockUDP.
func (n *meshNetwork) unblockUDP(nodes ...int) {
	n.t.Helper()
	for _, i := range nodes {
		check(n.t, ip("-n", n.namespace(i), "rule", "del", "pref", "10"))
	}
}

// cutServers loses all packets between a node and the API servers, and no others. Those
// of the node go to a hardware address that nobody has, since a blackhole route would tell
// the sender at once.
func (n *meshNetwork) cutServers(i int) {
	n.t.Helper()
	nobody := fmt.Sprintf("10.77.%d.253", n.subnet)
	lines := []string{
		fmt.Sprintf("neigh replace %s lladdr 02:00:00:00:00:01 dev clients nud permanent", nobody),
		fmt.Sprintf("route replace default via %s dev clients table 10", nobody),
		"rule add pref 100 lookup local", "rule del pref 0",
	}
	for _, server := range n.servers {
		_, port, err := net.SplitHostPort(server)
		check(n.t, err)
		lines = append(lines,
			fmt.Sprintf("rule add pref 20 iif lo to %s ipproto tcp dport %s lookup 10", n.testsHost(), port),
			fmt.Sprintf("rule add pref 20 iif clients ipproto tcp sport %s blackhole", port))
	}
	check(n.t, ipBatch(n.namespace(i), lines...))
}

// mendServers reverts cutServers.
func (n *meshNetwork) mendServers(i int) {
	n.t.Helper()
	lines := slices.Repeat([]string{"rule del pref 20"}, 2*len(n.servers))
	check(n.t, ipBatch(n.namespace(i), append(lines, "rule add pref 0 lookup local", "rule del pref 100")...))
}

// meshPrefix begins the namespaces' names. The process ID of the tests follows,
// which identifies leftovers of killed tests.
const meshPrefix = "krmesh"

// namespacesWork returns an error if namespaces cannot be created. The first
// call removes leftovers of killed tests.
var namespacesWork = sync.OnceValue(func() error {
	if os.Getuid() != 0 {
		return errors.New("they need root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		return fmt.Errorf("they need ip, of iproute2: %w", err)
	}
	out, err := exec.Command("ip", "netns", "list").Output()
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(out)) {
		name, _, _ := strings.Cut(strings.TrimSpace(line), " ")
		if leftover(name) {
			_ = ip("netns", "delete", name) // this removes its links, too
		}
	}
	name := fmt.Sprintf("%s%d-try", meshPrefix, os.Getpid())
	if err := ip("netns", "add", name); err != nil {
		return err
	}
	return ip("netns", "delete", name)
})

// leftover reports whether a namespace belongs to tests that are no longer
// running.
func leftover(namespace string) bool {
	text, ours := strings.CutPrefix(namespace, meshPrefix)
	pid, _, _ := strings.Cut(text, "-")
	if _, err := strconv.Atoi(pid); err != nil || !ours {
		return false
	}
	self, err := os.ReadFile("/proc/self/comm")
	if err != nil {
		return false
	}
	comm, err := os.ReadFile(filepath.Join("/proc", pid, "comm"))
	return err != nil || string(comm) != string(self)
}

// meshNetworks counts the networks of this process.
var meshNetworks struct {
	sync.Mutex
	made int
	used map[int]bool
}

// nextMeshNetwork returns a name that is short enough for a link, and a subnet
// in which this machine has no address.
func nextMeshNetwork() (name string, subnet int) {
	meshNetworks.Lock()
	defer meshNetworks.Unlock()
	if meshNetworks.used == nil {
		meshNetworks.used = make(map[int]bool)
	}
	taken := func(subnet int) bool {
		addresses, err := net.InterfaceAddrs()
		if err != nil {
			return false // Creating the links will fail with a better error.
		}
		for _, a := range addresses {
			if network, ok := a.(*net.IPNet); ok && network.Contains(net.IPv4(10, 77, byte(subnet), 1)) {
				return true
			}
		}
		return false
	}
	for range 1000 {
		if subnet = rand.IntN(256); !meshNetworks.used[subnet] && !taken(subnet) {
			break
		}
	}
	meshNetworks.used[subnet] = true
	meshNetworks.made++
	return fmt.Sprintf("%s%d-%d", meshPrefix, os.Getpid(), meshNetworks.made%10), subnet
}

// ip runs ip(8).
func ip(args ...string) error { return runIP("", args...) }

// ipBatch runs several ip(8) commands in a namespace, or in the tests' own.
func ipBatch(namespace string, lines ...string) error {
	args := []string{"-batch", "-"}
	if namespace != "" {
		args = append([]string{"-n", namespace}, args...)
	}
	return runIP(strings.Join(lines, "\n"), args...)
}

func runIP(stdin string, args ...string) error {
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "ip", args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, strings.TrimSpace(string(out)+stdin))
	}
	return nil
}
