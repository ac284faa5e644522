package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Health checks rank the servers, but the checks themselves may be what is broken. So a request
// that has no better server goes to the kubeconfig's, as kubectl would send it. Only what an
// address has shown of its identity closes that way.

// lastTryProbe is how old the servers' probes may be when a request makes its last try.
const lastTryProbe = 2 * time.Second

// lastTry implements [proxy.Hooks.LastTry]. It prefers an address of the kubeconfig's server that
// has an open connection, then one that has a proof, and otherwise returns that server by its name.
func (c *Cluster) lastTry(tried []string) *upstream.Upstream {
	if c.router.hasRoute() {
		return nil
	}
	var connected *upstream.Upstream
	for _, s := range c.group.Snapshot() {
		if probing, _ := c.group.Contact(s.ID); probing.IsZero() && time.Since(s.LastProbe) >= lastTryProbe {
			c.group.ProbeNow(s.ID)
		}
		m := c.member(s.ID)
		if m != nil && m.own() && !isForbidden(s) && !slices.Contains(tried, s.ID) && (m.upstream.Connected() || connected == nil && m.verified()) {
			connected = m.upstream
		}
	}
	m := c.roster.byName.load()
	if connected != nil || m == nil || slices.Contains(tried, m.name) {
		return connected
	}
	if s, _ := c.group.Status(m.name); isForbidden(s) {
		return nil
	}
	return m.upstream
}

// isForbidden reports whether an address belongs to another cluster, or leads back to kuberelay. A
// certificate that did not verify may have been a captive portal's, and each handshake checks it again.
func isForbidden(s health.Status) bool {
	return s.State == health.Misconfigured && s.Cause == health.WrongCluster
}

var errForbiddenAddress = h1.DeclinedError{Err: errors.New("this address of the server's name is MISCONFIGURED")}

// dialName connects to a server by its name, but not at an address that is forbidden.
func (c *Cluster) dialName(ctx context.Context, network, name string) (net.Conn, error) {
	check := func(_, address string, _ syscall.RawConn) error {
		s, _ := c.group.Status(address)
		if m := c.member(address); m != nil && address != name && (isForbidden(s) || m.foreign()) {
			return errForbiddenAddress
		}
		return nil
	}
	if c.dial == nil {
		dialer := h1.NewDialer()
		dialer.Control = check // after an error, the dialer tries the name's next address
		return dialer.DialContext(ctx, network, name)
	}
	conn, err := c.dial(ctx, network, name)
	if err == nil && check(network, conn.RemoteAddr().String(), nil) != nil {
		conn.Close()
		return nil, errForbiddenAddress
	}
	return conn, err
}

const (
	// connectPoll is short, because a person waits for a command to start.
	connectPoll = 2 * time.Millisecond
	// verdictWait is how long a failed connection waits for the probes of the other servers.
	verdictWait = 5 * time.Second
)

var connecting = guard.At("first connection")

// Connect waits until a started cluster has a connection to the kubeconfig's server, which the
// first request will use, or until another server answers. The error gives each server's state.
func (c *Cluster) Connect(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result, failure := make(chan error, 1), errors.New("the kubeconfig's server cannot be used")
	connecting.Go(func() {
		if m := c.roster.byName.load(); m != nil {
			failure = m.upstream.Own().Connect(ctx)
		}
	}, func() { result <- failure })
	tick := time.NewTicker(connectPoll)
	defer tick.Stop()
	answers := func(s health.Status) bool {
		return s.State == health.Ready || s.State == health.Degraded && s.Cause != health.Timeout
	}
	undecided := func(s health.Status) bool {
		m := c.member(s.ID)
		return s.State == health.Suspect || m != nil && !m.probed.Load()
	}
	for failed := (time.Time{}); ; {
		select {
		case err := <-result:
			if err == nil {
				return nil
			}
			failed = time.Now()
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
		switch servers := c.group.Snapshot(); {
		case slices.ContainsFunc(servers, answers):
			return nil
		case !failed.IsZero() && (time.Since(failed) > verdictWait || !slices.ContainsFunc(servers, undecided)):
			return fmt.Errorf("no API server is usable%s", reasons(servers))
		}
	}
}
