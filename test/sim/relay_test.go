//go:build slow

package sim

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/peering"
)

// relay is a host with a kuberelay, and its operator.
type relay struct {
	*world
	n      int
	orders chan func() // for the operator, one after the other
	over   sync.WaitGroup
	owner  string // the client whose `kuberelay proxy` this is; "": it serves all clients

	// Faults in the traffic that it relays for its peers.
	slow, lying atomic.Bool

	shownUID atomic.Uint32 // a bit for each server that has returned the cluster's UID to the current process
	alive    atomic.Bool   // that process exists, even if it only finishes its requests before it stops

	// Only the operator's goroutine uses these.
	settings  settings
	life      int // how often the process was started
	process   *process
	listeners []*host
	uninstall func() // ends the host of the second cluster that has its address, if there is one

	mu     sync.Mutex
	daemon *daemon.Daemon // guarded by mu; nil while it does not run
}

func (w *world) newRelay(n int) *relay {
	r := &relay{world: w, n: n, orders: make(chan func(), 1024), settings: settings{gone: map[int]bool{}}, uninstall: func() {}}
	r.over.Go(func() {
		for do := range r.orders {
			do()
		}
	})
	return r
}

func (r *relay) name() string { return fmt.Sprintf("relay%d", r.n) }

func (r *relay) ip() string { return fmt.Sprintf("10.1.0.%d", r.n+1) }

// url is where clients reach it.
func (r *relay) url() string { return fmt.Sprintf("http://127.0.0.1:%d", 8001+r.n) }

// stateFile returns a new path after each start: a killed daemon still runs inside the test, and must not
// overwrite its successor's file.
func (r *relay) stateFile() string {
	return filepath.Join(r.dir, fmt.Sprintf("state-%d-%d.json", r.n, r.life))
}

// order queues a task for the operator.
func (r *relay) order(do func()) { r.orders <- do }

// finish waits for the operator.
func (r *relay) finish() {
	done := make(chan struct{})
	r.order(func() { close(done) })
	<-done
}

// running is the daemon; nil while there is none.
func (r *relay) running() *daemon.Daemon {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.daemon
}

func (r *relay) set(d *daemon.Daemon) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.daemon = d
}

// start starts the process, with its predecessor's state file.
func (r *relay) start() {
	if r.running() != nil {
		return
	}
	r.uninstall()
	r.awaitAddresses()
	state, err := os.ReadFile(r.stateFile())
	r.life++
	r.shownUID.Store(0)
	r.ledger.settle(r.n)
	if err == nil {
		err = os.WriteFile(r.stateFile(), state, 0o600)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		r.finding("simulation", "%v", err)
	}
	r.process = newProcess(r.name(), r.ip())
	r.process.relay, r.process.number = true, r.n
	r.listeners = nil
	o := daemon.Options{
		Log: r.log.Named(r.name()), Inherited: listen.Inherited{"front": {r.listen("127.0.0.1", 8001+r.n)}},
		Dial: r.net.dialFrom(r.process), Listen: r.net.gossipFrom(r.process),
		Random: func() float64 { return r.draw(r.name()) }, Sleep: true,
	}
	if r.Single { // kuberelay proxy remembers the cluster's UID there; a host does so beside its state file
		o.CacheDirectory = r.path(r.name() + "-cache")
	}
	if r.hasProxies() && r.owner == "" {
		o.Inherited["service"] = append(o.Inherited["service"], r.listen(r.ip(), servicePort))
	}
	if r.Relaying && r.owner == "" {
		o.Inherited["peers"] = append(o.Inherited["peers"], r.listen(r.ip(), 7947))
	}
	if !r.Single && r.owner == "" {
		o.ConfigFile = r.path("kuberelay.yaml")
		o.Load = func() (*config.Configuration, error) { return r.configuration(), nil }
	}
	d, err := daemon.New(r.configuration(), o)
	if err != nil {
		r.finding("it does not start", "%s: %v", r.name(), err)
		return
	}
	r.alive.Store(true)
	r.set(d)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	if err := d.Start(ctx); err != nil {
		r.finding("it does not start", "%s: %v", r.name(), err)
	}
}

// listen opens an address for as long as the process runs.
func (r *relay) listen(ip string, port int) *host {
	h := r.net.listen(r.name(), ip, port)
	r.listeners = append(r.listeners, h)
	return h
}

// kill imitates kill -9, which is impossible within one process. It disconnects the daemon, preserves its
// state file, and stops it in the background.
func (r *relay) kill() {
	d := r.running()
	if d == nil {
		return
	}
	r.set(nil)
	state, err := os.ReadFile(r.stateFile())
	r.net.unplug(r.process, r.listeners...)
	r.alive.Store(false)
	r.life++
	if err == nil {
		_ = os.WriteFile(r.stateFile(), state, 0o600) // start reports that it is not there
	}
	r.abort(d)
}

// abort ends a daemon that has been cut off from everything.
func (r *relay) abort(d *daemon.Daemon) {
	r.work.Go(func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = d.Stop(ctx) // an error only says that requests were aborted
	})
}

// stop ends the process as systemd does. If quiet is true, the daemon must stop without aborting anything.
func (r *relay) stop(quiet bool) {
	d := r.running()
	if d == nil {
		return
	}
	r.set(nil)
	begin := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := d.Stop(ctx)
	if took := time.Since(begin); took > 15*time.Second {
		r.finding("it does not stop in time", "%s took %v: %v", r.name(), took, err)
	}
	if quiet && err != nil {
		r.finding("it does not stop in order", "%s: %v", r.name(), err)
	}
	r.net.unplug(r.process, r.listeners...)
	r.alive.Store(false)
}

// drain takes an API server out of use, or puts it back.
func (r *relay) drain(server int, on bool) {
	d := r.running()
	if d == nil {
		return
	}
	err := d.Drain(d.Status().Clusters[0].Name, r.servers[server].host.address.String(), on)
	if err != nil && !errors.Is(err, peering.ErrNotSent) && r.settings.without == 0 {
		r.finding("an order fails", "%s cannot drain (%t) server %d: %v", r.name(), on, server, err)
	}
}

// revoke revokes a client, or lifts the revocation.
func (r *relay) revoke(client int, on bool) {
	d := r.running()
	if d == nil {
		return
	}
	name := clientName(client)
	if !on {
		r.bars.lift(r.n, name)
		r.ledger.lifted(revocation{r.n, name, r.now()})
		if err := d.Unrevoke(name); err != nil && !errors.Is(err, peering.ErrNotSent) && !r.removed(client) {
			r.finding("an order fails", "%s cannot give %s its rights back: %v", r.name(), name, err)
		}
		return
	}
	r.bars.touch(name)
	begin := r.now()
	_, err := d.Revoke(name, time.Time{}, "simulated")
	switch {
	case err == nil, errors.Is(err, peering.ErrNotSent), errors.Is(err, decision.ErrNotSaved):
		r.bars.set(r.n, name, revoked, r.now())
		r.ledger.revoked(revocation{r.n, name, begin})
	case !r.removed(client):
		r.finding("an order fails", "%s cannot revoke %s: %v", r.name(), name, err)
	}
}

// remove takes a client out of the configuration, or puts it back.
func (r *relay) remove(client int, on bool) {
	name := clientName(client)
	r.bars.touch(name)
	if !on {
		r.bars.liftAt(r.n, name, removed)
	}
	if r.reconfigure(func(s *settings) { s.gone[client] = on }) && on {
		r.bars.set(r.n, name, removed, r.now())
	}
}

func (r *relay) removed(client int) bool { return r.settings.gone[client] }

// reconfigure edits the configuration file, and has it loaded.
func (r *relay) reconfigure(edit func(*settings)) (done bool) {
	edit(&r.settings)
	d := r.running()
	if d == nil || r.Single {
		return d == nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := d.Reload(ctx); err != nil {
		r.finding("an order fails", "%s does not take another configuration: %v", r.name(), err)
		return false
	}
	return true
}
