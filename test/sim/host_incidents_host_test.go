//go:build slow

package sim

import (
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
)

// fleetHost is a host of `kuberelay serve`.
type fleetHost struct {
	fleet    *fleet
	n        int
	name     string
	firewall *hostFirewall

	credentials []*hostCredential
	shared      *hostCredential
	credential  *hostCredential // of the user's grant; may be the shared one

	// These apply at the next start or reload.
	lacksUser, lacksGrant atomic.Bool
}

func newFleetHost(f *fleet, n int) *fleetHost {
	h := &fleetHost{fleet: f, n: n, name: fmt.Sprintf("relay%d", n)}
	h.firewall = &hostFirewall{net: f.net, host: h.name}
	source := fromFile
	if n == 0 {
		source = f.layout.source
	}
	if f.layout.ownCredential {
		h.shared = h.addCredential("shared", fromFile)
		h.credential = h.addCredential("own", source)
	} else {
		h.shared = h.addCredential("shared", source)
		h.credential = h.shared
	}
	return h
}

func (h *fleetHost) relay() *relay { return h.fleet.relays[h.n] }

// configure adapts the stage's configuration.
func (h *fleetHost) configure(c *config.Configuration) {
	layout := h.fleet.layout
	c.StateFile = h.fleet.path(h.stateFile())
	c.Listeners[1].SharedName = serverName
	c.Clusters[0].Streams = config.DefaultCluster(cluster, config.Connection{}).Streams
	if layout.probesShare {
		c.Clusters[0].Kubeconfig.Path = h.fleet.path("kubeconfig") // a kubeconfig without a path is treated as a user's
		editKubeconfig(&c.Clusters[0].Connection, h.shared.useInKubeconfig)
	}
	c.Credentials = nil
	for _, credential := range h.credentials {
		c.Credentials = append(c.Credentials, credential.config())
	}
	c.Clients[1].Grants[0].Credential = h.shared.name
	user := &c.Clients[0]
	user.Limits = roomyLimits()
	user.Grants[0].Credential = h.credential.name
	if layout.ownCredential {
		user.Grants[0].Impersonate = auth.Impersonation{}
	}
	if h.lacksGrant.Load() {
		user.Grants = nil
	}
	if h.lacksUser.Load() {
		c.Clients = c.Clients[1:]
	}
	if layout.configure != nil {
		layout.configure(h, c)
	}
}

func (h *fleetHost) stateFile() string { return h.name + "-state.json" }

// drainAtStart writes the state file of a drained host. The control socket would stop the simulated clock.
func (h *fleetHost) drainAtStart() {
	h.fleet.put(h.stateFile(), fmt.Sprintf(`{"version":1,"hostDrained":%q}`, time.Now().Format(time.RFC3339)))
}

func (h *fleetHost) drained() bool { return !h.relay().running().Status().DrainedSince.IsZero() }

// start starts a host that was stopped.
func (h *fleetHost) start() {
	h.fleet.start(h.relay(), func() (*config.Configuration, error) {
		c := h.relay().configuration()
		h.configure(c)
		return c, nil
	})
}

func (h *fleetHost) reload() {
	_, err := h.relay().running().Reload(h.fleet.ctx)
	h.fleet.must(err)
}

func (h *fleetHost) withdrawGrant() {
	h.lacksGrant.Store(true)
	h.reload()
}

func (h *fleetHost) restoreGrant() {
	h.lacksGrant.Store(false)
	h.reload()
}

// ready reports whether /readyz passes.
func (h *fleetHost) ready() bool {
	d := h.relay().running()
	return d != nil && d.Ready() == nil
}

func (h *fleetHost) unready() bool { return !h.ready() }

// canServe returns the metric kuberelay_host_can_serve. A daemon serves its metrics only on a real
// socket, which would stop the simulated clock, so this finds the registry by reflection.
func (h *fleetHost) canServe() bool {
	t := h.fleet.t
	field := reflect.ValueOf(h.relay().running()).Elem().FieldByName("metrics")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*admin.Metrics]() {
		t.Fatal("the daemon has no field metrics of type *admin.Metrics")
	}
	metrics := (*admin.Metrics)(field.UnsafePointer())
	families, err := metrics.Registry().Gather()
	h.fleet.must(err)
	for _, family := range families {
		if family.GetName() == "kuberelay_host_can_serve" {
			return family.GetMetric()[0].GetGauge().GetValue() == 1
		}
	}
	t.Fatal("kuberelay_host_can_serve is missing")
	return false
}

// write sends a client's write to this host, on a new connection.
func (h *fleetHost) write(client string) fleetResult {
	c := h.client(freshConnections)
	c.token = tokenOf(client)
	return c.call(stageWrite)
}
