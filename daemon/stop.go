package daemon

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Stop ends the daemon. It tells clients that probe to go elsewhere, closes the listeners, and ends
// watches and followed logs at their next frame boundary. Other requests and tunnels may finish
// until ctx ends. If any remain then, Stop aborts them and returns an error. It returns when nothing
// of the daemon runs any more. Later calls do nothing.
func (d *Daemon) Stop(ctx context.Context) (err error) {
	d.stop.Do(func() {
		defer d.faults.Stop()
		err = d.shutdown(ctx)
	})
	return err
}

func (d *Daemon) shutdown(ctx context.Context) error {
	if n := d.registry.Len(); n > 0 {
		d.log.Info("draining", zap.Int("in-flight", n))
	}
	d.life.stopping.Store(true)
	d.reloader.stop(ctx)
	g := d.current.Load()
	d.event(admin.EventProcess, "stopping")
	d.host.peers.AnnounceLeave()
	d.host.notice.Wait(ctx)
	g.closeListeners()
	d.registry.End(ctx, flight.Match{}, flight.Stop)
	err := d.finish(ctx, g)
	d.host.drainRelay(ctx)
	d.stopParts(ctx, g)
	d.clients.counts.Flush()
	return errors.Join(err, g.audit.Close())
}

// closeListeners stops accepting connections. New watches on open connections end at once, so that
// their clients connect to another host.
func (g *generation) closeListeners() {
	for _, l := range g.listeners {
		l.Close()
	}
	for _, l := range g.listeners {
		l.Drain()
	}
}

var listenerShutdownGuard = guard.At("listener end")

// finish waits for the requests in flight. If ctx ends first, it aborts them and returns an error.
func (d *Daemon) finish(ctx context.Context, g *generation) error {
	var servers sync.WaitGroup
	for _, l := range g.listeners {
		if l.Addr() != nil {
			listenerShutdownGuard.GoIn(&servers, func() { _ = l.Shutdown(ctx) }) // awaitIdle reports unfinished requests
		}
	}
	servers.Wait()
	// A listener's Shutdown does not wait for tunnels, and new ones may have begun during it.
	err := awaitIdle(ctx, &d.registry)
	if err != nil {
		d.registry.End(ctx, flight.Match{}, flight.Abort)
	}
	for _, l := range g.listeners {
		l.CloseConnections() // of clients that hold back the body of their request
	}
	if err != nil { // gives the aborted requests time to be logged
		within(ctx, time.Second, func(ctx context.Context) { _ = awaitIdle(ctx, &d.registry) })
	}
	return err
}

// stopParts ends everything besides the listeners.
func (d *Daemon) stopParts(ctx context.Context, g *generation) {
	d.operators.stop(ctx)
	// Leave the mesh only now, so that revocations from other hosts apply for as long as any request is open.
	within(ctx, peering.LeaveTimeout, d.host.peers.Leave)
	d.life.cancel()
	d.life.work.Wait()
	d.clients.shells.Close()
	d.host.relay.Wait()
	d.clients.issuers.Close() // a fetch may outlast the request that needed it
	d.host.peers.Stop()
	d.decisions.store.AdoptBackup()
	if _, err := d.decisions.store.Keep(); err != nil {
		d.log.Error("cannot save the decisions: the last ones may be lost on restart", zap.Error(err))
	}
	for _, c := range g.credentials {
		c.close()
	}
	for _, c := range g.clusters {
		c.Close()
	}
}

// within calls f with a context that times out after limit, and that ignores the cancellation of ctx.
func within(ctx context.Context, limit time.Duration, f func(context.Context)) {
	bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	f(bounded)
}

// awaitIdle waits until no request is in flight.
func awaitIdle(ctx context.Context, r *accesscontrol.Registry) error {
	var n int
	if poll(ctx, 10*time.Millisecond, func() bool { n = r.Len(); return n == 0 }) {
		return nil
	}
	if n == 1 {
		return errors.New("1 request was still in flight when the grace time ended, and was cut")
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
