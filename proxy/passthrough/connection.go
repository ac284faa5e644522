package passthrough

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Flight is a connection's entry in the registry of requests in flight: see [flight.Flight].
type Flight interface {
	Attempt(u *upstream.Upstream, resend bool, cancel context.CancelCauseFunc)
	Streaming(stream bool, frames *flight.Stream)
	Done()
}

// Tracker registers a connection to a cluster.
type Tracker func(cluster any) Flight

// In tracks connections in a registry.
func In[C any](r *flight.Registry[C]) Tracker {
	return func(cluster any) Flight {
		f := &flight.Flight[C]{Kind: "connection", Cluster: cluster}
		r.Add(f)
		return f
	}
}

// connection is a client's connection, from its arrival to its end.
type connection struct {
	server   *Server
	settings *Settings // at its arrival
	client   net.Conn
	from     net.Addr // the client's address
	peer     connlimit.Peer
	began    time.Time
	ctx      context.Context
	end      context.CancelCauseFunc

	target, upstream string // for the log; they belong to the goroutine of serve

	mu       sync.Mutex               // held while the connection leaves or changes its activity
	activity atomic.Pointer[Activity] // of the server; set by dial
	trackAt  func(*upstream.Upstream) // records its server in the registry; set before it is added to an activity

	toServer, toClient atomic.Int64 // bytes
	awaitsResponse     atomic.Bool  // the last bytes were the client's
	draining           atomic.Bool
}

func (c *connection) serve() {
	if tcp, ok := c.client.(*net.TCPConn); ok {
		period := c.settings.KeepAlive
		// This fails only if the client has disconnected.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: period >= 0, Idle: period, Interval: period})
	}
	defer connectionGuard.OnDone(c.ctx, func() { c.client.Close() })()
	var early []byte
	var refused *refusal
	if c.settings.Connect {
		c.target, early, refused = readConnect(c.client)
	}
	if refused == nil {
		refused = c.pass(early)
	}
	if refused == nil {
		return
	}
	c.record(refused)
	if c.settings.Connect && refused.status != 0 {
		writeRefusal(c.client, refused)
	} else {
		reset(c.client)
	}
}

// cluster returns the cluster to dial. A reload may have rebuilt it while the client sent its CONNECT.
func (c *connection) cluster() Cluster {
	if current := c.server.settings.Load(); current != nil && current.Cluster.Route.Name == c.settings.Cluster.Route.Name {
		return current.Cluster
	}
	return c.settings.Cluster
}

// pass connects the client to a server, and copies bytes until the connection ends. early holds bytes
// already read from the client.
func (c *connection) pass(early []byte) *refusal {
	if removed := c.settings.HostRemoved; removed != nil && removed() {
		return hostRemoved
	}
	cluster := c.cluster()
	members := cluster.Members()
	if c.settings.Connect && !c.server.names.has(cluster.Route.Name, members, c.target) {
		return notInPool
	}
	f := c.settings.Track(cluster.Route)
	defer f.Done()
	server, attempt, refused := c.dialAside(cluster, members, f)
	if refused != nil {
		return refused
	}
	defer attempt.Done()
	defer server.Close()
	c.upstream = attempt.ID()
	// TLS hides frame boundaries, so a drain may start at any time, and then waits for a pause in the
	// traffic.
	frames := flight.NewStream(c.drain)
	frames.At(true, false)
	c.trackAt = func(u *upstream.Upstream) {
		f.Attempt(u, false, c.cut)
		f.Streaming(true, frames)
	}
	c.trackAt(attempt.Value())
	c.activity.Load().add(c, server.RemoteAddr())
	defer c.leaveActivity()
	if cluster.Route.Pool.DrainedSince(attempt) {
		c.drain(errDrained)
	}
	counters := c.settings.Metrics.of(c.settings.Listener)
	counters.passed.Inc()
	ready := true
	if c.settings.Connect {
		ready = writeWithTimeout(c.client, []byte(established)) && writeWithTimeout(server, early)
	}
	if ready {
		c.join(server, len(early), counters.toServer, counters.toClient)
	}
	c.record(nil)
	return nil
}

// join copies bytes in both directions until the connection ends. early bytes were already sent to the
// server.
func (c *connection) join(server net.Conn, early int, toServer, toClient prometheus.Counter) {
	sent := func(n int) {
		c.toServer.Add(int64(n))
		toServer.Add(float64(n))
	}
	received := func(n int) {
		c.toClient.Add(int64(n))
		toClient.Add(float64(n))
	}
	sent(early)
	c.awaitsResponse.Store(true)
	duplex.Join(c.ctx,
		duplex.Side{Conn: c.client, Passed: sent, Arrived: func() { c.awaitsResponse.Store(true) }},
		duplex.Side{Conn: server, Passed: received, Arrived: func() {
			c.awaitsResponse.Store(false)
			c.activity.Load().receive()
		}})
}

// cut resets the connection, so that the client does not mistake a truncated response for a complete one.
func (c *connection) cut(why error) {
	duplex.ResetOnClose(c.client)
	c.end(why)
}

var errDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server"}

const (
	// pause is how long a drained connection has to be idle before it is closed.
	pause = time.Second
	// responsePause replaces pause while the client may be waiting for a response.
	responsePause = 5 * time.Second
	// drainCheck is how often a drained connection is looked at.
	drainCheck = pause / 4
)

// drain ends the connection at its next pause, and after the current DrainLimit in any case.
func (c *connection) drain(why error) {
	if c.draining.Swap(true) {
		return
	}
	settings := cmp.Or(c.server.settings.Load(), c.settings) // the listener may have another mode now
	connectionGuard.Go(func() {
		tick := time.NewTicker(drainCheck)
		defer tick.Stop()
		ctx, cancel := context.WithTimeout(c.ctx, settings.DrainLimit)
		defer cancel()
		var idle time.Duration
		for before := c.bytes(); !c.isPause(idle); {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			idle += drainCheck
			if current := c.bytes(); current != before {
				before = current
				idle = 0
			}
		}
	}, func() { c.end(why) })
}

// isPause reports whether the connection has been idle for long enough that a drain may end it.
func (c *connection) isPause(idle time.Duration) bool {
	if idle < pause {
		return false
	}
	return !c.awaitsResponse.Load() || idle >= responsePause
}

func (c *connection) bytes() int64 { return c.toServer.Load() + c.toClient.Load() }
