package e2e

import (
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/test/lab"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
)

const (
	sharedIP     = "127.0.2.10" // of load balancers and virtual IPs
	externalName = "api.example.test"
	// detectionTime is how long a load balancer or a virtual IP stays with an unresponsive server.
	detectionTime = 6 * time.Second
)

var (
	nodeIPs    = []string{"127.0.2.1", "127.0.2.2"}
	privateIPs = []string{"127.0.2.101", "127.0.2.102"}
)

// controlPlane is a lab of two API servers, each at its node's IP address. The first one fails.
type controlPlane struct {
	*lab.Lab
	nodes      []string  // host:port
	externalCA *pki.Pair // has signed the certificates for externalName and of the authenticating proxy
	ownerToken string    // of a user with access to layoutNamespace only
}

// startControlPlane gives each node a certificate as kubeadm does: for the node's own address and
// the shared one. With sharedNames, it is also valid for the other node.
func startControlPlane(t *testing.T, sharedNames bool) *controlPlane {
	c := &controlPlane{externalCA: pki.NewAuthority("external")}
	cert, key, err := c.externalCA.Issue(externalName, pki.Server(externalName)).Write(t.TempDir(), "external")
	check(t, err)
	c.Lab, err = lab.Start(t.Context(), lab.Options{
		Servers: len(nodeIPs), Nodes: 1, AuditLog: true,
		ExtraAPIServerArgs: func(int) []string { return []string{"--tls-sni-cert-key=" + cert + "," + key} },
		ExtraServerHosts: func(i int) []string {
			if sharedNames {
				return nodeIPs
			}
			return []string{nodeIPs[i], sharedIP}
		},
	})
	check(t, err)
	t.Cleanup(func() { check(t, c.Close()) })
	for i, s := range c.Servers {
		address, _, err := s.Expose(nodeIPs[i])
		check(t, err)
		c.nodes = append(c.nodes, address)
	}
	check(t, c.PublishEndpoints(t.Context(), c.nodes...))
	check(t, c.Create(t.Context(), "/api/v1/namespaces", map[string]any{"metadata": map[string]any{"name": layoutNamespace}}))
	c.ownerToken, err = c.CreateOwner(t.Context(), layoutNamespace, "owner")
	check(t, err)
	return c
}

// layoutNetwork builds what is between clients and a control plane, for one failure of the first
// server. Until that failure, everything leads to the first server.
type layoutNetwork struct {
	*controlPlane
	t        *testing.T
	detected chan struct{} // closed detectionTime after the failure
}

// fail makes the first server fail.
func (n *layoutNetwork) fail(how func(*lab.Server) error) {
	check(n.t, how(n.Servers[0]))
	time.AfterFunc(detectionTime, func() { close(n.detected) })
}

func (n *layoutNetwork) hasDetected() bool {
	select {
	case <-n.detected:
		return true
	default:
		return false
	}
}

func (n *layoutNetwork) freeAddress(host string) string {
	address, err := launch.FreeAddress(net.JoinHostPort(host, "0"))
	check(n.t, err)
	return address
}

// openBalancer returns the address of a load balancer. It skips a server that refuses connections
// at once. An unresponsive one gets every second connection until that is detected.
func (n *layoutNetwork) openBalancer() string {
	address := n.freeAddress(sharedIP)
	var turn atomic.Int64
	stop, err := lab.OpenBalancer(address, func() *lab.Server {
		state := n.Servers[0].State()
		if state == lab.Running || state == lab.Blackholed && !n.hasDetected() && turn.Add(1)%2 == 1 {
			return n.Servers[0]
		}
		return n.Servers[1]
	})
	check(n.t, err)
	n.t.Cleanup(stop)
	return address
}

// at returns a kubeconfig's entry for the cluster at an address.
func (n *layoutNetwork) at(address string) *clientcmdapi.Cluster {
	return &clientcmdapi.Cluster{Server: "https://" + address, CertificateAuthority: n.CAFile()}
}

func (n *layoutNetwork) firstNode() *clientcmdapi.Cluster { return n.at(n.nodes[0]) }

func (n *layoutNetwork) balancer() *clientcmdapi.Cluster { return n.at(n.openBalancer()) }

// balancerWithSNI does not trust the certificates that the nodes present by default.
func (n *layoutNetwork) balancerWithSNI() *clientcmdapi.Cluster {
	return &clientcmdapi.Cluster{Server: "https://" + n.openBalancer(), TLSServerName: externalName, CertificateAuthorityData: n.externalCA.PEM}
}

// listedBalancer makes the cluster list the load balancer in place of its nodes.
func (n *layoutNetwork) listedBalancer() *clientcmdapi.Cluster {
	address := n.openBalancer()
	check(n.t, n.PublishEndpoints(n.t.Context(), address))
	return n.at(address)
}

// balancerWithPrivateNodes makes the cluster list addresses at which all packets are dropped.
func (n *layoutNetwork) balancerWithPrivateNodes() *clientcmdapi.Cluster {
	var addresses []string
	for i, s := range n.Servers {
		addresses = append(addresses, n.freeAddress(privateIPs[i]))
		door, err := s.OpenDoor(addresses[i])
		check(n.t, err)
		n.t.Cleanup(door.Close)
		check(n.t, door.Blackhole())
	}
	check(n.t, n.PublishEndpoints(n.t.Context(), addresses...))
	return n.balancer()
}

// virtualIP is an address of the first node that moves to the second.
func (n *layoutNetwork) virtualIP() *clientcmdapi.Cluster {
	address := n.freeAddress(sharedIP)
	door, err := n.Servers[0].OpenDoor(address)
	check(n.t, err)
	var moving sync.WaitGroup
	n.t.Cleanup(moving.Wait)
	moving.Go(func() {
		select {
		case <-n.detected:
		case <-n.t.Context().Done():
		}
		door.Close()
		if _, err := n.Servers[1].OpenDoor(address); err != nil { // the lab closes it
			n.t.Errorf("move the virtual IP: %v", err)
		}
	})
	return n.at(address)
}

// authenticatingProxy ends TLS with a certificate of another CA, and serves the cluster under a
// path with a credential of its own. It retries nothing, and responds with 502 if the server does not.
func (n *layoutNetwork) authenticatingProxy() *clientcmdapi.Cluster {
	const prefix = "/k8s/clusters/c-1"
	backend := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: n.openBalancer()})
	backend.ErrorLog = log.New(io.Discard, "", 0)
	backend.Transport = &http.Transport{
		TLSClientConfig: n.TLSConfig(), ForceAttemptHTTP2: true,
		HTTP2: &http.HTTP2Config{SendPingTimeout: time.Second, PingTimeout: detectionTime},
	}
	s := httptest.NewTestServer(n.t, http.StripPrefix(prefix, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer "+n.Token("admin") {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		r.Header.Del("Authorization")
		backend.ServeHTTP(w, r)
	})))
	s.Config.ErrorLog, s.EnableHTTP2 = backend.ErrorLog, true
	s.TLS = &tls.Config{
		Certificates: []tls.Certificate{n.externalCA.Issue("proxy", pki.Server("127.0.0.1")).TLS()},
		NextProtos:   []string{"h2", "http/1.1"},
	}
	s.StartTLS()
	return &clientcmdapi.Cluster{Server: s.URL + prefix, CertificateAuthorityData: n.externalCA.PEM}
}
