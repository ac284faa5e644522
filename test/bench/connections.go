package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	// connections are opened in one measurement. It is short, so that a disturbance affects both proxies.
	connections = 100
	// connectionRounds is how many measurements one of -rounds has.
	connectionRounds = 80
	// measurementsPerProcess is how long a proxy is used. One process can be a few percent faster than the next.
	measurementsPerProcess = 20
)

// runConnections compares the cost of a new connection to kuberelay proxy with that of the earlier kuberelay. A
// connection carries one small GET, as that of curl does. The proxy looks up who has opened it.
func runConnections(ctx context.Context, e environment, out io.Writer) (err error) {
	if e, err = e.withCopiedPrograms(); err != nil {
		return err
	}
	e.subject = relay
	before := &connector{env: e, name: earlier}
	defer before.stop()
	now := &connector{env: e, name: relay}
	defer now.stop()
	return compareWork(ctx, out, fmt.Sprintf("%d new connections to kuberelay proxy", connections), e.rounds*connectionRounds,
		work{earlier, unlimited, before.measure}, work{"now", e.maxGrowth, now.measure})
}

// connector opens connections to one candidate.
type connector struct {
	env      environment
	name     string
	proxy    *proxy // nil until the first measurement
	measured int
}

// measure returns the CPU time that the proxy needs for the connections.
func (c *connector) measure(ctx context.Context) (_ time.Duration, err error) {
	if c.measured%measurementsPerProcess == 0 {
		c.stop()
		if c.proxy, err = c.env.start(ctx, c.name); err != nil {
			return 0, err
		}
		if err := c.connect(ctx); err != nil { // warms the process up
			return 0, err
		}
	}
	c.measured++
	return cpuTimeDuring(c.proxy.pid, func() error { return c.connect(ctx) })
}

func (c *connector) connect(ctx context.Context) error {
	client := c.proxy.caller()
	client.transport.DisableKeepAlives = true
	for range connections {
		if _, err := client.fetch(ctx, http.MethodGet, smallPath, nil); err != nil {
			return err
		}
	}
	return nil
}

func (c *connector) stop() {
	if c.proxy != nil {
		c.proxy.stop()
	}
}
