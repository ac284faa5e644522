//go:build slow

package sim

import (
	"cmp"
	"context"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
)

// The clients that the hosts of a fleet know.
var (
	fleetUser      = clientName(0) // sends the traffic
	fleetBystander = clientName(1) // always uses the shared credential
)

// fleetPlan describes the hosts of a [fleet].
type fleetPlan struct {
	hosts    int // default 3
	servers  int // default 1
	relaying bool

	source        credentialSource // of the credential that the first host uses for the user
	ownCredential bool             // the user does not share that credential with the bystander
	probesShare   bool             // the cluster's kubeconfig has the same file or plugin as the shared credential

	prepare   func(f *fleet)                              // runs before the hosts start; may be nil
	configure func(h *fleetHost, c *config.Configuration) // may be nil
	options   func(o *daemon.Options)                     // changes those of each host; may be nil
}

// fleet is a stage on which each host has its own credentials, configuration and firewall.
type fleet struct {
	*stage
	layout           fleetPlan
	api              *fleetAPI
	hosts            []*fleetHost
	proxyCount       int
	proxyConnections atomic.Int64 // how many the proxies have opened
}

// onFleet runs a test, in parallel with others, once the hosts have met.
func onFleet(t *testing.T, p fleetPlan, test func(f *fleet)) {
	t.Helper()
	t.Parallel()
	withFleet(t, p, test)
}

// withFleet is like onFleet, but one test may call it several times.
func withFleet(t *testing.T, p fleetPlan, test func(f *fleet)) {
	t.Helper()
	var f *fleet
	plan := stagePlan{
		servers: cmp.Or(p.servers, 1), hosts: cmp.Or(p.hosts, 3), relaying: p.relaying, moreClients: 1, monitored: true,
		before:  func(s *stage) { f = newFleet(s, p) },
		edit:    func(c *config.Configuration) { f.hostOf(c).configure(c) },
		options: func(r *relay, o *daemon.Options) { f.setOptions(r, o) },
	}
	onStage(t, plan, func(*stage) { test(f) })
}

func newFleet(s *stage, p fleetPlan) *fleet {
	s.Clients[0].Proxy = true // so that the hosts advertise a TLS listener
	s.put("kubeconfig", "# Connection.Load provides the content.")
	f := &fleet{stage: s, layout: p, api: newFleetAPI(s)}
	for n := range s.plan.hosts {
		f.hosts = append(f.hosts, newFleetHost(f, n))
	}
	if p.prepare != nil {
		p.prepare(f)
	}
	return f
}

// hostOf returns the host to which a configuration belongs.
func (f *fleet) hostOf(c *config.Configuration) *fleetHost {
	advertised := c.Listeners[1].AdvertiseURL
	n := slices.IndexFunc(f.relays, func(r *relay) bool { return r.advertiseURL() == advertised })
	return f.hosts[n]
}

func (f *fleet) setOptions(r *relay, o *daemon.Options) {
	o.CacheDirectory = f.path(r.name() + "-cache")
	if r.owner == "" {
		o.Dial = f.hosts[r.n].firewall.filter(o.Dial)
		if f.layout.options != nil {
			f.layout.options(o)
		}
		return
	}
	dial := o.Dial
	o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		c, err := dial(ctx, network, address)
		if err == nil {
			f.proxyConnections.Add(1)
		}
		return c, err
	}
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) mkdir(name string) { f.must(os.Mkdir(f.path(name), 0o700)) }

// pause waits, and reports whether the test is still running.
func (f *fleet) pause(d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-f.ctx.Done():
		return false
	}
}

// reaches reports whether a condition becomes true within a limit.
func (f *fleet) reaches(limit time.Duration, condition func() bool) bool {
	deadline := f.now() + limit
	for !condition() {
		if f.now() >= deadline {
			return false
		}
		time.Sleep(stageTick)
	}
	return true
}

// require ends the test unless a condition becomes true within a limit.
func (f *fleet) require(what string, limit time.Duration, condition func() bool) {
	f.t.Helper()
	if !f.reaches(limit, condition) {
		f.t.Fatalf("at %v, waited %v in vain until %s", f.now(), limit, what)
	}
}

func editKubeconfig(c *config.Connection, edit func(*rest.Config)) {
	load := c.Load
	c.Load = func() (*rest.Config, error) {
		loaded, err := load()
		if err == nil {
			edit(loaded)
		}
		return loaded, err
	}
}
