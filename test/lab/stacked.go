package lab

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"time"
)

// StackedEndpoint is the address of the test's own network namespace on the network of a [Stacked] lab.
// All API servers have it in their certificates, like kubeadm's controlPlaneEndpoint.
const StackedEndpoint = "192.0.2.1"

// Stacked is a control plane with kubeadm's stacked etcd topology. Each node is a network namespace with an
// etcd member, and an API server that uses only that member. The API servers' lease reconciler maintains the
// EndpointSlice. There are no kubelets. Nodes must not be added or removed concurrently with other calls.
type Stacked struct {
	Nodes []*StackedNode
	Paths Paths

	lab     *Lab // provides the directory, the certificates and the spawner
	created int  // counts the nodes, so that each has a new address
}

// PrepareStacked checks that this machine can run a stacked lab, and obtains its programs. Call it before
// [Isolate].
func PrepareStacked(ctx context.Context, log io.Writer) error {
	if err := canIsolate(); err != nil {
		return err
	}
	return Obtain(ctx, Options{Log: log})
}

// StartStacked starts three nodes, and waits until they are ready. A process that [Isolate] has started
// can call it once.
func StartStacked(ctx context.Context, log io.Writer) (*Stacked, error) {
	if !Isolated() {
		return nil, errors.New("a stacked lab would change this machine's network: call lab.Isolate first")
	}
	opts := Options{Log: log}.withDefaults()
	opts.Servers = 0
	s := &Stacked{lab: &Lab{opts: opts, log: opts.Log}}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.start(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("start stacked lab: %w", err), s.Close())
	}
	return s, nil
}

func (s *Stacked) start(ctx context.Context) (err error) {
	if s.Paths, _, err = obtain(ctx, s.lab.opts); err != nil {
		return err
	}
	if err := s.lab.prepare(); err != nil {
		return err
	}
	// A bridge would otherwise change its MAC address when a node leaves.
	err = ipAll("link add switch address 02:00:00:00:00:01 type bridge",
		"addr add "+StackedEndpoint+"/24 dev switch", "link set switch up")
	for err == nil && len(s.Nodes) < 3 {
		_, err = s.newNode()
	}
	if err != nil {
		return err
	}
	return s.Recover(ctx)
}

// Recover ends every fault, starts what is not running, and waits until all API servers are ready.
func (s *Stacked) Recover(ctx context.Context) error {
	for _, n := range s.Nodes {
		if err := errors.Join(n.Reconnect(), n.ResumeEtcd()); err != nil {
			return err
		}
	}
	for _, n := range s.Nodes {
		if err := n.startAPIServer(ctx); err != nil {
			return err
		}
	}
	for _, n := range s.Nodes {
		if err := n.apiServer.until(ctx, n.apiServer.name+" to be ready", n.Ready); err != nil {
			return err
		}
	}
	return nil
}

// Join adds a node at a new address, as kubeadm join does, and waits until it is ready.
func (s *Stacked) Join(ctx context.Context) error {
	n, err := s.newNode()
	if err != nil {
		return err
	}
	n.clusterState = "existing"
	if err := s.Nodes[0].callEtcd(ctx, "cluster/member/add", object{"peerURLs": []string{n.peerURL()}}, nil); err != nil {
		return err
	}
	return s.Recover(ctx)
}

// Remove takes a node out of the cluster as kubeadm reset does: first its etcd member, then its API server.
func (s *Stacked) Remove(ctx context.Context, n *StackedNode, grace time.Duration) error {
	id, _, err := n.etcdStatus(ctx)
	if err != nil {
		return err
	}
	if err := s.Other(n).callEtcd(ctx, "cluster/member/remove", object{"ID": id}, nil); err != nil {
		return err
	}
	s.Nodes = slices.DeleteFunc(slices.Clone(s.Nodes), func(other *StackedNode) bool { return other == n })
	n.StopAPIServer(ctx, grace)
	return n.PowerOff()
}

// Other returns the node that follows n.
func (s *Stacked) Other(n *StackedNode) *StackedNode {
	return s.Nodes[(slices.Index(s.Nodes, n)+1)%len(s.Nodes)]
}

// MoveLeader makes a node's etcd member the leader.
func (s *Stacked) MoveLeader(ctx context.Context, to *StackedNode) error {
	return to.etcd.until(ctx, to.etcd.name+" to lead", func(ctx context.Context) error {
		target, leader, err := to.etcdStatus(ctx)
		if err != nil || target == leader {
			return err
		}
		for _, n := range s.Nodes {
			if id, _, _ := n.etcdStatus(ctx); id == leader { // after an error, id is empty
				return s.lab.etcdCallAt(ctx, n.etcdURL()+"/v3/maintenance/transfer-leadership", object{"targetID": target}, nil)
			}
		}
		return errors.New("etcd has no leader")
	})
}

func (s *Stacked) initialCluster() string {
	var members []string
	for _, n := range s.Nodes {
		members = append(members, n.name+"="+n.peerURL())
	}
	return strings.Join(members, ",")
}

// TLSConfig is like [Lab.TLSConfig].
func (s *Stacked) TLSConfig() *tls.Config { return s.lab.TLSConfig() }

// StartChild is like [Lab.StartChild].
func (s *Stacked) StartChild(cmd *exec.Cmd) error { return s.lab.StartChild(cmd) }

// Close kills the lab's processes. Its network ends with the process.
func (s *Stacked) Close() error {
	for _, n := range s.Nodes {
		n.apiServer.kill()
		n.etcd.kill()
	}
	return s.lab.Close()
}

// ipAll runs ip commands until one fails.
func ipAll(commands ...string) error {
	for _, args := range commands {
		if err := ip(args); err != nil {
			return err
		}
	}
	return nil
}
