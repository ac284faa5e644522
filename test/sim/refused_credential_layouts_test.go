//go:build slow && !race

package sim

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
)

// refusalLayout is a row of TestRefusedCredentialChangesNoResult: how the hosts reach the API servers.
type refusalLayout struct {
	name    string
	servers int

	// server returns the only URL that a host is given. If it is nil, the hosts are given all servers.
	server    func(h *fleetHost) string
	resolves  bool // serverName has the addresses of all servers
	hidesUID  bool // the credential of the health checks may not read kube-system
	needsPeer bool // the first host reaches the servers only through the second
}

func refusalLayouts() []refusalLayout {
	byName := func(*fleetHost) string { return "https://" + serverName + ":6443" }
	ownServer := func(h *fleetHost) string { return h.fleet.servers[h.n].url() }
	return []refusalLayout{
		{name: "one address", servers: 1},
		{name: "several addresses", servers: 3},
		{name: "a name with two addresses", servers: 2, server: byName, resolves: true},
		{name: "a load balancer", servers: 2, server: byName},
		{name: "a server for each host", servers: 2, server: ownServer},
		{name: "a hidden UID", servers: 2, hidesUID: true},
		{name: "a host that relays", servers: 2, needsPeer: true},
	}
}

// serverStartup is for how long a starting server forbids everything, because it has not loaded its roles.
const serverStartup = 3 * time.Second

// refusalCluster builds a layout.
type refusalCluster struct {
	layout           refusalLayout
	fleet            *fleet
	probeCredentials []*hostCredential // by host
	turns            atomic.Int64      // of connections to serverName
	starting         sync.Map          // the servers that forbid everything
}

func (c *refusalCluster) plan() fleetPlan {
	return fleetPlan{
		hosts: 2, servers: c.layout.servers, relaying: c.layout.needsPeer,
		prepare: c.prepare, configure: c.configure, options: c.setOptions,
	}
}

func (c *refusalCluster) prepare(f *fleet) {
	c.fleet = f
	for _, h := range f.hosts {
		c.probeCredentials = append(c.probeCredentials, h.addCredential("probes", fromFile))
	}
	for _, server := range f.servers {
		server.http.Handler = c.authorize(server, server.http.Handler)
	}
}

// authorize adds a 403 for requests that pass authentication.
func (c *refusalCluster) authorize(server *apiServer, next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, authenticated := c.fleet.api.authenticate(r)
		_, starting := c.starting.Load(server)
		hidden := c.layout.hidesUID && r.URL.Path == identity
		if authenticated && (starting || hidden) {
			w.Header().Set("Content-Type", "application/json")
			reply(w, http.StatusForbidden, status("Forbidden", http.StatusForbidden, ""))
			return
		}
		next.ServeHTTP(w, r)
	}
}

func (c *refusalCluster) configure(h *fleetHost, cfg *config.Configuration) {
	cluster := &cfg.Clusters[0]
	cluster.Kubeconfig.Path = c.fleet.path("kubeconfig") // a kubeconfig without a path is treated as a user's
	editKubeconfig(&cluster.Connection, c.probeCredentials[h.n].useInKubeconfig)
	if c.layout.server != nil {
		cluster.Servers = nil
		editKubeconfig(&cluster.Connection, func(k *rest.Config) { k.Host = c.layout.server(h) })
	}
}

func (c *refusalCluster) setOptions(o *daemon.Options) {
	o.Dial = c.dialName(o.Dial)
	if !c.layout.resolves {
		return
	}
	o.Lookup = func(context.Context, string, string) (addresses []netip.Addr, _ error) {
		time.Sleep(100 * time.Millisecond) // the first probe thus goes to the name
		for _, server := range c.fleet.servers {
			addresses = append(addresses, server.host.address.AddrPort().Addr().Unmap())
		}
		return addresses, nil
	}
}

// dialName connects serverName to the running servers in turn. Unless the name resolves, it is a load balancer's,
// which also leaves out the servers that are starting.
func (c *refusalCluster) dialName(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		if address != serverName+":6443" {
			return dial(ctx, network, address)
		}
		servers := c.fleet.servers
		first := int(c.turns.Add(1))
		for i := range servers {
			server := servers[(first+i)%len(servers)]
			if _, starting := c.starting.Load(server); starting && !c.layout.resolves {
				continue
			}
			if conn, err = dial(ctx, network, server.host.address.String()); err == nil {
				break
			}
		}
		return conn, err
	}
}

// refuseProbes makes the cluster refuse the credentials of all hosts' health checks.
func (c *refusalCluster) refuseProbes() {
	for _, credential := range c.probeCredentials {
		credential.reject()
	}
}

// startServer starts a server that has crashed, and returns when it is ready.
func (c *refusalCluster) startServer(server *apiServer) {
	c.starting.Store(server, true)
	c.fleet.net.crash(server.host, false)
	time.Sleep(serverStartup)
	c.starting.Delete(server)
}
