package daemon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Stop ends the daemon. Until ctx ends, requests in flight may finish: clients that
// probe are told, listeners close,
// watches and followed logs end at their next frame boundary, short requests and tunnels go
// on. What is left then is cut, which is the error. Stop returns when nothing of the daemon
// runs any more; after the first call it does nothing.
func (d *Daemon) Stop(ctx context.Context) (err error) {
	d.stop.Do(func() {
		defer d.faults.Stop()
		err = d.shutdown(ctx)
	})
	return err
}

// reloadWait is how long a shutdown waits for a reload in progress.
const reloadWait = 2 * time.Second

func (d *Daemon) shutdown(ctx context.Context) error {
	if n := d.registry.Len(); n > 0 {
		d.log.Info("draining", zap.Int("in-flight", n))
	}
	d.stopping.Store(true)
	if err := d.reloading.Await(ctx, reloadWait); err == nil {
		d.stopped = true
		d.reloading.Unlock()
	} else { // a stuck reload must not prevent an orderly end of the requests
		d.log.Error("stopping in spite of a reload that does not end", zap.Error(err))
	}
	g := d.current.Load()
	d.events.Add(admin.Event{Kind: admin.EventProcess, Text: "stopping"})
	d.peers.AnnounceLeave()
	d.notice.Wait(ctx)
	g.closeListeners()
	d.registry.End(ctx, flight.Match{}, flight.Stop)
	err := d.finish(ctx, g)
	drainRelay(ctx, d.relay)
	d.stopParts(ctx, g)
	d.counts.Flush()
	return errors.Join(err, g.audit.Close())
}

// closeListeners stops accepting connections, and has new watches end at once: clients
// should connect to another instance.
func (g *generation) closeListeners() {
	for _, l := range g.listeners {
		l.Close()
	}
	for _, l := range g.listeners {
		l.Drain()
	}
}

var endingListener = guard.At("listener end")

// finish lets the requests in flight end. It cuts what is left when ctx ends, which is the
// error.
func (d *Daemon) finish(ctx context.Context, g *generation) error {
	var servers sync.WaitGroup
	for _, l := range g.listeners {
		if l.Addr() != nil {
			endingListener.Join(&servers, func() { _ = l.Shutdown(ctx) }) // awaitIdle finds what is left
		}
	}
	servers.Wait()
	// Tunnels no longer belong to the listeners, and the last of them may have begun while
	// these were shut down.
	err := awaitIdle(ctx, &d.registry)
	if err != nil {
		d.registry.End(ctx, flight.Match{}, flight.Abort)
	}
	for _, l := range g.listeners {
		l.CloseConnections() // of clients that hold back the body of their request
	}
	if err != nil { // lets what was cut get into the logs
		within(ctx, time.Second, func(ctx context.Context) { _ = awaitIdle(ctx, &d.registry) })
	}
	return err
}

// stopParts ends everything besides the listeners.
func (d *Daemon) stopParts(ctx context.Context, g *generation) {
	if d.admin != nil {
		// Scrapes are short; after a second they are cut.
		within(ctx, time.Second, func(ctx context.Context) { _ = d.admin.Shutdown(ctx) })
	}
	if d.control != nil {
		within(ctx, time.Second, d.control.stop)
	}
	// Not earlier: until now, revocations by other hosts had to end requests here.
	within(ctx, peering.LeaveTimeout, d.peers.Leave)
	d.cancel()
	d.work.Wait()
	d.shells.Close()
	d.relay.Wait()
	d.issuers.Close() // a fetch may outlast the request that needed it
	d.peers.Stop()
	if _, err := d.store.Keep(); err != nil {
		d.log.Error("cannot save the decisions: the last ones may be lost on restart", zap.Error(err))
	}
	for _, c := range g.credentials {
		c.close()
	}
	for _, c := range g.clusters {
		c.Close()
	}
}

// within calls f with a context that ends after a time, even if ctx has ended already.
func within(ctx context.Context, limit time.Duration, f func(context.Context)) {
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	f(bounded)
}

// awaitIdle waits until no request is in flight.
func awaitIdle(ctx context.Context, r *proxy.Registry) error {
	var n int
	if poll(ctx, 10*time.Millisecond, func() bool { n = r.Len(); return n == 0 }) {
		return nil
	}
	return fmt.Errorf("%d requests were still in flight when the grace time ended, and were cut", n)
}

// poll calls done until that returns true. It returns false if ctx ends before that.
func poll(ctx context.Context, every time.Duration, done func() bool) bool {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}
