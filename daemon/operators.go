package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// operators has the servers that operators use.
type operators struct {
	*base
	admin   *admin.Server // nil if it is off
	scraped *admin.Server // at admin.metricsAddress; nil if it is off
	control *control      // nil if it is off
}

var adminWatchGuard = guard.At("admin server watch")

func (o *operators) start(ctx context.Context) error {
	serving := listen.WithNetwork(o.life.ctx, listen.NetworkOf(ctx))
	if o.admin != nil {
		if err := o.admin.Start(serving); err != nil {
			return err
		}
		adminWatchGuard.GoLoopIn(o.life.ctx, &o.life.work, func() { o.watchAdmin(o.admin) })
		o.log.Info("admin server listening", zap.String("address", o.admin.Addr().String()))
		if !listen.Loopback(o.admin.Addr()) {
			o.log.Warn("the admin server is not on a loopback address: anyone who reaches it sees the status and the metrics")
		}
	}
	if o.scraped != nil {
		if err := o.scraped.Start(serving); err != nil {
			return err
		}
		adminWatchGuard.GoLoopIn(o.life.ctx, &o.life.work, func() { o.watchAdmin(o.scraped) })
		o.log.Info("metrics server listening", zap.String("address", o.scraped.Addr().String()))
	}
	if o.control != nil {
		return o.control.start(ctx)
	}
	return nil
}

// watchAdmin reports a failure of the admin server. The daemon goes on, because requests do not
// need that server, and Prometheus alerts when it cannot scrape it.
func (o *operators) watchAdmin(s *admin.Server) {
	<-s.Done()
	if err := s.Err(); err != nil {
		o.log.Error("the admin server has failed, requests go on", zap.Error(err))
		o.event(admin.EventProcess, "the admin server has failed: "+err.Error())
	}
}

func (o *operators) adminAddr() net.Addr {
	if o.admin == nil {
		return nil
	}
	return o.admin.Addr()
}

// stop gives requests in progress a second to finish.
func (o *operators) stop(ctx context.Context) {
	for _, s := range []*admin.Server{o.admin, o.scraped} {
		if s != nil {
			within(ctx, time.Second, func(ctx context.Context) { _ = s.Shutdown(ctx) })
		}
	}
	if o.control != nil {
		within(ctx, time.Second, o.control.stop)
	}
}

// control is the operators' socket.
type control struct {
	path   string
	log    *zap.Logger
	server *admin.Control
	socket net.Listener
	work   sync.WaitGroup
	failed func(error)
}

// Who may connect, and how many at once.
const (
	controlMode        = 0o660
	controlConnections = 64
)

var (
	controlSocketGuard = guard.At("control socket")
	controlAcceptGuard = guard.At("control socket accept")
)

func (c *control) start(ctx context.Context) error {
	socket, err := listen.Listen(ctx, listen.Unix(c.path), listen.Options{
		Log: c.log, SocketMode: controlMode, MaxConnections: controlConnections,
	})
	if err != nil {
		return fmt.Errorf("admin.controlSocket: %w", err)
	}
	c.socket = socket
	c.log.Info("control socket listening", zap.String("path", c.path))
	served := context.WithoutCancel(ctx) // until Shutdown
	controlSocketGuard.GoLoopIn(served, &c.work, func() {
		if err := c.server.Serve(controlAcceptGuard.Listener(socket)); err != nil && !errors.Is(err, net.ErrClosed) {
			c.failed(err)
		}
	})
	return nil
}

func (c *control) stop(ctx context.Context) {
	if c.socket == nil {
		return
	}
	_ = c.server.Shutdown(ctx) // fails only if ctx has ended, in which case connections were aborted
	c.work.Wait()
}
