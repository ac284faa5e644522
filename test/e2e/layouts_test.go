package e2e

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/test/lab"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

// loss is the most that a client loses when its API server fails, in the manual's words.
type loss string

const (
	losesNothing    loss = "nothing"
	losesOneWrite   loss = "one write"
	losesUntilMoved loss = "requests until it switches servers"
	losesAll        loss = "every request"
)

const (
	clusterAdmin  = "admin"
	namespaceUser = "one namespace"
	noFailover    = "no failover"
)

var forbiddenAdvice = []string{"may not discover", "nothing is needed", "--servers", "endpointslices"}

// layout is a row of the table "Does my cluster get failover?" in docs/failover.md.
type layout struct {
	name, user string
	build      func(*layoutNetwork) *clientcmdapi.Cluster
	told       string   // how the log line about failover begins
	advice     []string // parts of that line's reason and remedy
	killed     loss
	dropped    loss
	restarts   bool // kuberelay also has to start while the first node is down
}

// layoutGroups has a group for each control plane, because certificates and EndpointSlices are the
// same for all clients. A group's layouts are tested at once. CI tests only the first group.
var layoutGroups = []struct {
	name        string
	sharedNames bool
	layouts     []layout
}{{name: "per-node certificates", layouts: []layout{{
	name: "a load balancer, with reachable nodes (kubeadm, kind on Linux)", user: clusterAdmin, build: (*layoutNetwork).balancer,
	told: "failover between 2 API servers", killed: losesNothing, dropped: losesOneWrite,
}, {
	name: "a load balancer, with certificates by SNI from two CAs (OpenShift)", user: clusterAdmin, build: (*layoutNetwork).balancerWithSNI,
	told: "failover between 2 API servers", killed: losesNothing, dropped: losesOneWrite,
}, {
	name: "any load balancer", user: namespaceUser, build: (*layoutNetwork).balancer,
	told: noFailover, advice: forbiddenAdvice, killed: losesNothing, dropped: losesOneWrite,
}, {
	name: "a virtual IP (kube-vip, Talos)", user: clusterAdmin, build: (*layoutNetwork).virtualIP,
	told: "failover between 2 API servers", killed: losesNothing, dropped: losesOneWrite,
}, {
	name: "a virtual IP", user: namespaceUser, build: (*layoutNetwork).virtualIP,
	told: noFailover, advice: forbiddenAdvice, killed: losesUntilMoved, dropped: losesOneWrite,
}, {
	name: "an authenticating proxy (Rancher)", user: clusterAdmin, build: (*layoutNetwork).authenticatingProxy,
	told: noFailover, advice: []string{"is a proxy", "failover is up to that proxy"}, killed: losesUntilMoved, dropped: losesUntilMoved,
}, {
	name: "one node, with per-node certificates (k0s, MicroK8s, RKE2)", user: clusterAdmin, build: (*layoutNetwork).firstNode,
	told: "failover between 2 API servers", killed: losesNothing, dropped: losesOneWrite, restarts: true,
}}}, {name: "shared names", sharedNames: true, layouts: []layout{{
	name: "one node, with all nodes in each certificate (k3s)", user: clusterAdmin, build: (*layoutNetwork).firstNode,
	told: "failover between 2 API servers", killed: losesNothing, dropped: losesOneWrite, restarts: true,
}, {
	name: "one node", user: namespaceUser, build: (*layoutNetwork).firstNode,
	told: noFailover, advice: forbiddenAdvice, killed: losesAll, dropped: losesAll,
}}}, {name: "unlisted nodes", layouts: []layout{{
	name: "a load balancer, with no nodes listed (GKE, AKS)", user: clusterAdmin, build: (*layoutNetwork).listedBalancer,
	told: noFailover, advice: []string{"lists one API server", "nothing is needed"}, killed: losesNothing, dropped: losesOneWrite,
}}}, {name: "unreachable nodes", layouts: []layout{{
	name: "a load balancer, with unreachable nodes (EKS, kind on macOS)", user: clusterAdmin, build: (*layoutNetwork).balancerWithPrivateNodes,
	told: noFailover, advice: []string{"unreachable", "nothing is needed"}, killed: losesNothing, dropped: losesOneWrite,
}}}}

// TestLayouts rebuilds the ways in which distributions expose their API servers, and makes the
// server in use fail. kuberelay proxy is given no servers or names besides the kubeconfig's.
func TestLayouts(t *testing.T) {
	for _, group := range sized(layoutGroups[:1], layoutGroups) {
		t.Run(group.name, func(t *testing.T) {
			c := startControlPlane(t, group.sharedNames)
			t.Run("dropped", func(t *testing.T) {
				testFailure(t, c, group.layouts, (*lab.Server).Blackhole, func(l layout) loss { return l.dropped })
			})
			check(t, c.Servers[0].Heal())
			t.Run("killed", func(t *testing.T) {
				testFailure(t, c, group.layouts, (*lab.Server).Kill, func(l layout) loss { return l.killed })
			})
		})
	}
}

func testFailure(t *testing.T, p *controlPlane, layouts []layout, how func(*lab.Server) error, want func(layout) loss) {
	n := &layoutNetwork{controlPlane: p, t: t, detected: make(chan struct{})}
	var clients []*layoutClient
	for _, l := range layouts {
		clients = append(clients, n.newClient(l))
	}
	var all sync.WaitGroup
	for _, c := range clients {
		all.Go(func() {
			c.checkLog()
			c.warmUp()
		})
	}
	all.Wait()
	for _, c := range clients {
		c.watch()
	}
	n.fail(how)
	for _, c := range clients {
		all.Go(func() {
			c.run(want(c.layout))
			t.Run(c.name+", "+c.user, func(t *testing.T) {
				if c.checkLoss(t, want(c.layout)); c.restarts {
					t.Run("restart", c.checkRestart)
				}
			})
		})
	}
	all.Wait()
}

func TestLayoutsAreThoseOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../docs/failover.md")
	check(t, err)
	var rows strings.Builder
	for _, group := range layoutGroups {
		for _, l := range group.layouts {
			fmt.Fprintf(&rows, "| %s | %s | `%s` | %s | %s |\n", l.name, l.user, l.told, l.killed, l.dropped)
		}
	}
	if !strings.Contains(string(page), "---|\n"+rows.String()+"\n") {
		t.Errorf("docs/failover.md needs a table with exactly these measured rows:\n%s", &rows)
	}
}
