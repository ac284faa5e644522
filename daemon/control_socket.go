package daemon

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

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
	servingControl   = guard.At("control socket")
	acceptingControl = guard.At("control socket accept")
)

func (c *control) start(ctx context.Context) error {
	socket, err := listen.Listen(ctx, listen.Unix(c.path), listen.Options{Log: c.log, SocketMode: controlMode, MaxConnections: controlConnections})
	if err != nil {
		return fmt.Errorf("admin.controlSocket: %w", err)
	}
	c.socket = socket
	c.log.Info("control socket listening", zap.String("path", c.path))
	served := context.WithoutCancel(ctx) // until Shutdown
	servingControl.Loop(served, &c.work, func() {
		if err := c.server.Serve(acceptingControl.Listener(socket)); err != nil && !errors.Is(err, net.ErrClosed) {
			c.failed(err)
		}
	})
	return nil
}

func (c *control) stop(ctx context.Context) {
	if c.socket == nil {
		return
	}
	_ = c.server.Shutdown(ctx) // the error is that ctx ended, and connections were cut
	c.work.Wait()
}
