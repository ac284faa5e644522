package lab

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// StackedNode is a control plane node of a [Stacked] lab. [Stacked.Recover] ends its faults.
type StackedNode struct {
	// ExtraAPIServerArgs are appended to the API server's arguments from its next start on.
	ExtraAPIServerArgs []string

	stacked         *Stacked
	name, ip        string // name is also that of its network namespace, and of its port on the bridge
	clusterState    string // etcd's --initial-cluster-state
	etcd, apiServer *component
}

// newNode adds a node with its network, certificate and kubeconfig. It starts nothing.
func (s *Stacked) newNode() (*StackedNode, error) {
	s.created++
	l, name := s.lab, fmt.Sprintf("node-%d", s.created)
	n := &StackedNode{stacked: s, name: name, ip: fmt.Sprintf("192.0.2.%d", 10+s.created), clusterState: "new"}
	inside := func(kind, program string, args func() []string) *component {
		return l.component(kind+"-"+name, "nsenter", func() []string {
			return append([]string{"--net=/run/netns/" + name, program}, args()...)
		})
	}
	n.etcd, n.apiServer = inside("etcd", s.Paths.Etcd, n.etcdArgs), inside("kube-apiserver", s.Paths.APIServer, n.apiArgs)
	s.Nodes = append(s.Nodes, n)
	hosts := slices.Concat(serverHosts, []string{n.ip, StackedEndpoint})
	if _, _, err := l.pki.serving(n.apiServer.name, hosts...); err != nil {
		return nil, err
	}
	token := fmt.Sprintf("token: %q", l.Token(adminUser))
	kubeconfig := fmt.Appendf(nil, kubeconfigFormat, n.URL(), l.CAFile(), adminUser, adminUser, token)
	if err := os.WriteFile(n.Kubeconfig(), kubeconfig, 0o600); err != nil {
		return nil, err
	}
	in := "-n " + name
	return n, ipAll("netns add "+name, "link add "+name+" type veth peer name eth0 netns "+name,
		in+" link set lo up", in+" addr add "+n.ip+"/24 dev eth0", in+" link set eth0 up")
}

// etcdArgs has kubeadm's election timing and progress notifications, which need etcd 3.6 or later.
func (n *StackedNode) etcdArgs() []string {
	return []string{
		"--name=" + n.name,
		"--data-dir=" + n.stacked.lab.path("etcd", n.name),
		"--listen-client-urls=http://127.0.0.1:2379," + n.etcdURL(),
		"--advertise-client-urls=" + n.etcdURL(),
		"--listen-peer-urls=" + n.peerURL(),
		"--initial-advertise-peer-urls=" + n.peerURL(),
		"--initial-cluster=" + n.stacked.initialCluster(),
		"--initial-cluster-state=" + n.clusterState,
		"--watch-progress-notify-interval=5s",
		"--unsafe-no-fsync",
		"--logger=zap",
		"--log-level=warn",
	}
}

func (n *StackedNode) apiArgs() []string {
	own := []string{"--etcd-servers=http://127.0.0.1:2379", "--advertise-address=" + n.ip}
	return slices.Concat(n.stacked.lab.commonServerArgs(n.apiServer.name), own, n.ExtraAPIServerArgs)
}

// Address is the API server's host:port.
func (n *StackedNode) Address() string { return n.ip + ":6443" }

// URL is the API server's URL.
func (n *StackedNode) URL() string { return "https://" + n.Address() }

// Kubeconfig is the path of an administrator's kubeconfig that names this node.
func (n *StackedNode) Kubeconfig() string { return n.stacked.lab.path("kubeconfig", n.name+".yaml") }

// KubeconfigUntil writes an administrator's kubeconfig that names this node, and whose client certificate
// expires at the given time. It returns the path, which the next call overwrites.
func (n *StackedNode) KubeconfigUntil(expiry time.Time) (string, error) {
	l := n.stacked.lab
	name := "expiring-" + n.name
	certFile, keyFile, err := l.pki.Issue(adminUser, pki.Client(adminGroup), pki.Until(expiry)).Write(l.pki.dir, name)
	if err != nil {
		return "", err
	}
	certificate := fmt.Sprintf("client-certificate: %q\n    client-key: %q", certFile, keyFile)
	kubeconfig := fmt.Appendf(nil, kubeconfigFormat, n.URL(), l.CAFile(), adminUser, adminUser, certificate)
	path := l.path("kubeconfig", name+".yaml")
	return path, os.WriteFile(path, kubeconfig, 0o600)
}

func (n *StackedNode) etcdURL() string { return "http://" + n.ip + ":2379" }
func (n *StackedNode) peerURL() string { return "http://" + n.ip + ":2380" }

// Ready returns nil if the API server passes /readyz.
func (n *StackedNode) Ready(ctx context.Context) error {
	return probe(ctx, n.stacked.lab.prober, n.URL()+"/readyz")
}

// KillEtcd kills the etcd member like kill -9.
func (n *StackedNode) KillEtcd() { n.etcd.kill() }

// FreezeEtcd stops the etcd member with SIGSTOP.
func (n *StackedNode) FreezeEtcd(ctx context.Context) error { return n.etcd.freeze(ctx) }

// ResumeEtcd continues a frozen etcd member, or starts a dead one. It does not wait.
func (n *StackedNode) ResumeEtcd() error {
	if n.etcd.pid() == 0 {
		return n.etcd.start()
	}
	return n.etcd.thaw()
}

// Partition drops the node's packets to the other nodes. Clients still reach its API server.
func (n *StackedNode) Partition() error {
	var routes []string
	for _, other := range n.stacked.Nodes {
		if other != n {
			routes = append(routes, "-n "+n.name+" route add blackhole "+other.ip)
		}
	}
	return ipAll(routes...)
}

// Disconnect drops all packets to and from the node, until [StackedNode.Reconnect].
func (n *StackedNode) Disconnect() error { return ip("link set " + n.name + " nomaster") }

// PowerOff disconnects the node and then kills its processes, so that no connection is reset.
func (n *StackedNode) PowerOff() error {
	err := n.Disconnect()
	n.apiServer.kill()
	n.etcd.kill()
	return err
}

// FreezeAPIServer stops the API server with SIGSTOP. The kernel still accepts its connections.
func (n *StackedNode) FreezeAPIServer(ctx context.Context) error { return n.apiServer.freeze(ctx) }

// StopAPIServer sends SIGTERM, and SIGKILL after a grace period, as a kubelet does.
func (n *StackedNode) StopAPIServer(ctx context.Context, grace time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	if n.apiServer.terminate(ctx) != nil {
		n.apiServer.kill()
	}
}

// Reconnect undoes [StackedNode.Disconnect] and [StackedNode.Partition].
func (n *StackedNode) Reconnect() error {
	return ipAll("link set "+n.name+" master switch up", "-n "+n.name+" route flush type blackhole")
}

// startAPIServer continues a frozen API server, or starts a dead one. It would exit without etcd, so that
// is awaited first.
func (n *StackedNode) startAPIServer(ctx context.Context) error {
	err := n.etcd.until(ctx, n.etcd.name+" to be healthy", func(ctx context.Context) error {
		return probe(ctx, n.stacked.lab.prober, n.etcdURL()+"/health")
	})
	if err != nil {
		return err
	}
	if n.apiServer.pid() != 0 {
		return n.apiServer.thaw()
	}
	return n.apiServer.start()
}

// callEtcd repeats a call until it succeeds, because etcd refuses membership changes for a few seconds after
// a member has connected.
func (n *StackedNode) callEtcd(ctx context.Context, path string, in, out any) error {
	return n.etcd.until(ctx, path, func(ctx context.Context) error {
		return n.stacked.lab.etcdCallAt(ctx, n.etcdURL()+"/v3/"+path, in, out)
	})
}

// etcdStatus returns the IDs of the node's etcd member and of the leader.
func (n *StackedNode) etcdStatus(ctx context.Context) (id, leader string, err error) {
	var status struct {
		Header struct {
			ID string `json:"member_id"`
		}
		Leader string
	}
	err = n.callEtcd(ctx, "maintenance/status", object{}, &status)
	return status.Header.ID, status.Leader, err
}
