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
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Health checks rank the servers, but the checks themselves may be broken. So a request that has no usable
// server falls back to the kubeconfig's server, where kubectl would send it. The fallback is skipped only
// if the address belongs to another cluster, or loops back to kuberelay.

// fallbackProbeAge is the age of a server's last probe at which a fallback triggers a new one.
const fallbackProbeAge = 2 * time.Second

// Fallback implements [forward.Upstreams]. It prefers a primary address that has an open connection, then
// a verified one, and otherwise returns the kubeconfig's server by name. There is no fallback while a route
// through a peer may work.
func (c *Cluster) Fallback(tried []string) *upstream.Upstream {
	if c.router.hasRoute() {
		return nil
	}
	var best *upstream.Upstream
	for _, s := range c.group.Snapshot() {
		c.probeIfStale(s, fallbackProbeAge, time.Now())
		m := c.member(s.ID)
		if m == nil || c.ofOtherCluster(s.ID) || slices.Contains(tried, s.ID) {
			continue
		}
		verifiedAgain := isWrongCluster(s) // it is not in the pool until a probe passes
		if !m.primary() && !verifiedAgain {
			continue
		}
		if m.upstream.Connected() || (best == nil && m.verified()) {
			best = m.upstream
		}
	}
	m := c.members.byName.Load()
	if best != nil || m == nil || slices.Contains(tried, m.name) {
		return best
	}
	if c.ofOtherCluster(m.name) {
		return nil
	}
	return m.upstream
}

// isWrongCluster reports whether an address belongs to another cluster, or loops back to kuberelay. An
// invalid certificate does not count: it may have been a captive portal's, and each handshake checks it
// again.
func isWrongCluster(s health.Status) bool {
	return s.Cause == health.WrongCluster
}

// ofOtherCluster is like isWrongCluster, but lets a later identity check overrule the health checks.
func (c *Cluster) ofOtherCluster(id string) bool {
	m := c.member(id)
	if m == nil || m.verified() {
		return false
	}
	s, _ := c.group.Status(id)
	return isWrongCluster(s) || m.record.WasForeign()
}

var errWrongCluster = httpclient.DeclinedError{Err: errors.New("this address of the server's name is MISCONFIGURED")}

// dialName connects to a server by name, and skips any of its addresses that belong to another cluster.
// For a passthrough connection, it also skips those of the cluster's own listeners.
func (c *Cluster) dialName(ctx context.Context, network, name string) (net.Conn, error) {
	check := func(_, address string, _ syscall.RawConn) error {
		if address != name && c.ofOtherCluster(address) && !identifiesCluster(ctx) {
			return errWrongCluster
		}
		return passthrough.CheckLoop(ctx, address)
	}
	if c.dial == nil {
		dialer := httpclient.NewDialer()
		dialer.Control = check // after an error, the dialer tries the name's next address
		return dialer.DialContext(ctx, network, name)
	}
	// A custom dialer shows its address only after connecting, when the listener would already dial again.
	if err := passthrough.CheckLoop(ctx, name); err != nil {
		return nil, err
	}
	conn, err := c.dial(ctx, network, name)
	if err != nil {
		return nil, err
	}
	if err := check(network, conn.RemoteAddr().String(), nil); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// identifiesCluster reports whether ctx is that of a probe of the kubeconfig's server, which has yet to show the
// cluster's UID. Until then, addresses are compared with a saved UID, which a rebuilt cluster no longer has.
func identifiesCluster(ctx context.Context) bool {
	probe := probeRequestsOf(ctx)
	if probe == nil || !probe.member.byName() {
		return false
	}
	uid, hidden := probe.member.identity.UID()
	return uid == "" && !hidden
}

// dialNameOrLastAddress returns a dial func for a DNS name that also tries the name's last address, unless that
// belongs to another cluster.
func (c *Cluster) dialNameOrLastAddress(name string) httpclient.DialFunc {
	return c.names.Last.WrapDial(func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != name && c.ofOtherCluster(address) {
			return nil, errWrongCluster
		}
		return c.dialName(ctx, network, address)
	})
}

const (
	// connectPoll is how often Connect checks the servers' states. It is short, because a user is waiting.
	connectPoll = 2 * time.Millisecond
	// connectProbeWait is how long Connect waits for the probes after its own connection has failed.
	connectProbeWait = 5 * time.Second
)

var firstConnectionGuard = guard.At("first connection")

// Connect waits until a started cluster has a connection to the kubeconfig's server, which the first
// request will use, or until another server responds. The error gives each server's state.
func (c *Cluster) Connect(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	result := make(chan error, 1)
	failure := errors.New("the kubeconfig's server cannot be used")
	firstConnectionGuard.Go(func() {
		if m := c.members.byName.Load(); m != nil {
			failure = m.upstream.Own().Connect(ctx)
		}
	}, func() { result <- failure })
	tick := time.NewTicker(connectPoll)
	defer tick.Stop()
	responds := func(s health.Status) bool {
		degradedButResponsive := s.State == health.Degraded && s.Cause != health.Timeout
		up := s.State == health.Ready || degradedButResponsive
		return up && !c.member(s.ID).onStandby()
	}
	undecided := func(s health.Status) bool {
		m := c.member(s.ID)
		unprobed := m != nil && !m.probed.Load()
		return s.State == health.Suspect || unprobed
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
		case slices.ContainsFunc(servers, responds):
			return nil
		case !failed.IsZero() && (time.Since(failed) > connectProbeWait || !slices.ContainsFunc(servers, undecided)):
			return c.connectError(servers)
		}
	}
}

// connectError is the error of [Cluster.Connect].
func (c *Cluster) connectError(servers []health.Status) error {
	remedy := c.outageRemedy(servers)
	unanswered := slices.ContainsFunc(servers, func(s health.Status) bool { return s.Diagnosis.Unanswered() })
	if hint := c.onlyKnownServerHint(); hint != "" && unanswered {
		remedy += "; " + hint
	}
	return fmt.Errorf("%w%s", c.noneUsable(servers), remedy)
}
