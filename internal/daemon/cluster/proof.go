package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/h1"
)

// An address gets requests only while it has a proof that it belongs to the cluster. Probes collect
// the proof, by the rule in identity.go. [prover.provedDial] enforces the proof, because it opens
// every connection for clients, for kuberelay's own requests and for peers. So neither a health
// state nor a peer's advice can send a request to an address without a proof.
//
// A proof ends when the server closes the probes' connection, refuses a connection or becomes DOWN,
// and after proofLasts. A server that is merely too busy to answer keeps its proof.

// proofLasts is how long a proof lasts without a probe. After that, the probes' connection is closed,
// and nothing would show that the address has changed hands.
const proofLasts = 30 * time.Second

// proof records whether one member may get requests. It survives a change of the client
// certificate, but not a change of the cluster's identity.
type proof struct {
	identity *identity
	probing  atomic.Int32 // how many probes are in flight

	// Guarded by identity.mu.
	until   time.Time // when the latest proof lapses, or has ended; zero if there was none
	foreign bool      // see [role]
	epoch   int       // the identity's epoch when those two were set
	losses  int       // counts the calls of lose
	begun   int       // counts the probes
	judged  int       // the number of the latest probe that has given a verdict
	verdict error     // the verdict of that probe
	fails   bool      // that probe has failed
	code    int       // the probe's HTTP status when the address was last asked for the UID

	noCredential bool      // the latest question for the UID has failed for lack of a credential
	question     *question // the latest one that a write has asked

	askAfter   time.Time // the address is not asked for the UID before this time
	emptySince time.Time // since when a host's reports have had no UID
}

// identityOf returns the identity of the cluster that a kubeconfig leads to. c.roster.mu is held.
func (v *prover) identityOf(e *auth.Endpoint) *identity {
	c := v.cluster
	before := v.identity.Load()
	if before != nil && before.origin == e.Origin {
		return before
	}
	id := &identity{origin: e.Origin, server: e.URL.String(), remembered: c.cache.loadUID(e.Origin), changed: make(chan struct{})}
	if before != nil {
		id.moved = before.moved || before.server != id.server
		if !id.moved && id.remembered == "" { // only the authority or the egress proxy has changed
			id.remembered, _ = before.known()
		}
	}
	v.identity.Store(id)
	return id
}

// holds reports whether there is a proof. identity.mu is held.
func (p *proof) holds() bool { return p.epoch == p.identity.epoch && time.Now().Before(p.until) }

func (p *proof) isHeld() bool {
	p.identity.mu.Lock()
	defer p.identity.mu.Unlock()
	return p.holds()
}

func (p *proof) isForeign() bool {
	p.identity.mu.Lock()
	defer p.identity.mu.Unlock()
	return p.foreign && p.epoch == p.identity.epoch
}

// lose ends the proof, because another process may have the address from now on.
func (p *proof) lose() {
	p.identity.mu.Lock()
	defer p.identity.mu.Unlock()
	p.end()
	p.emptySince, p.askAfter = time.Time{}, time.Time{}
	p.losses++
}

// end ends the proof. Connections that were opened before still lead to the process that gave it.
// identity.mu is held.
func (p *proof) end() {
	if p.epoch != p.identity.epoch {
		p.until = time.Time{}
	} else if now := time.Now(); now.Before(p.until) {
		p.until = now
	}
}

// lacksOnlyCredential reports whether nothing is known against the address, and kuberelay cannot ask
// it for a proof.
func (p *proof) lacksOnlyCredential() bool {
	p.identity.mu.Lock()
	defer p.identity.mu.Unlock()
	return p.noCredential && !p.foreign
}

// roleOf returns the role of a member, except for the field ready, which only a probe can tell.
// identity.mu is held.
func (v *prover) roleOf(m *member, all map[string]*member) role {
	c := v.cluster
	r := role{
		own: m.own(), discovered: m.source == admin.SourceDiscovered && !m.advertised,
		namedHost: m.listed || m.source == admin.SourceFlag && c.hosts.known.Any(),
		ownFails:  true, proved: m.proof.holds(), foreign: m.proof.foreign && m.proof.epoch == m.proof.identity.epoch,
	}
	id := m.proof.identity
	for otherID, other := range all {
		if other.proof.identity != id { // the kubeconfig has just changed
			return role{}
		}
		r.ownFails = r.ownFails && (!other.own() || other.proof.fails)
		r.othersProved = r.othersProved || other.proof != m.proof && other.proof.holds() && c.group.State(otherID) != health.Down
		id.several = id.several || other.own() && !other.byName() || other.configured()
	}
	r.alone = r.own && !id.several
	return r
}

// provedDial returns a dial func whose connections lead to the cluster. It checks the proof after
// the connection is made, because until then another process could still take over the address.
func (v *prover) provedDial(id string, p *proof, dial h1.DialFunc) h1.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		// Check before dialing too, because a dial may take seconds.
		noWait, cancel := context.WithCancel(ctx)
		cancel()
		if err := v.awaitProof(noWait, id, p); err != nil && !errors.Is(err, noWait.Err()) {
			return nil, h1.DeclinedError{Err: err}
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		if err := v.awaitProof(ctx, id, p); err != nil {
			conn.Close()
			return nil, h1.DeclinedError{Err: err}
		}
		return conn, nil
	}
}

// awaitProof returns nil if the member may get requests. If the member has no proof, awaitProof
// triggers a probe, and waits for the verdict of a probe that begins after the call.
func (v *prover) awaitProof(ctx context.Context, id string, p *proof) error {
	c := v.cluster
	for first := 0; ; {
		all, m := c.roster.all(), c.roster.withByName()[id]
		p.identity.mu.Lock()
		allowed, replaced := p.holds(), m == nil || m.proof != p
		var r role
		if !allowed && !replaced {
			r = v.roleOf(m, all)
			allowed = r.exempt()
		}
		asked := first != 0
		if !asked {
			first = p.begun + 1
		}
		judged, verdict, changed := p.judged >= first, p.verdict, p.identity.changed
		p.identity.mu.Unlock()
		switch {
		case allowed:
			return nil
		case replaced:
			return net.ErrClosed
		case all[id] == nil: // a name is not probed beside its addresses
			return errors.New("not tried by name while another address has proved that it belongs to the cluster")
		case m.unlisted:
			return errors.New("has not proved that it belongs to the cluster, and the server's name no longer has it")
		case r.discovered && !r.othersProved && !r.ownFails && v.ownInUse(all):
			return errors.New("has not proved that it belongs to the cluster, and the kubeconfig's server needs no proof")
		case r.othersProved && c.group.LastResort(id): // its probes time out, so the wait would be in vain
			return errors.New("has not proved that it belongs to the cluster, and answers no probe in time")
		case judged && verdict != nil && !errors.Is(verdict, errUnsettled):
			return verdict
		case !asked, judged && verdict == nil: // the proof, or the exemption, has ended again
			c.group.ProbeNow(id)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// ownInUse reports whether the kubeconfig's server has an address that is neither drained nor
// another cluster's.
func (v *prover) ownInUse(all map[string]*member) bool {
	return slices.ContainsFunc(v.cluster.pool.Status(), func(s balancer.MemberStatus) bool {
		m := all[s.ID]
		return m != nil && m.own() && !s.Draining && !m.proof.isForeign()
	})
}

// memberKey is the key of the *member in a probe's context.
type memberKey struct{}

// probeOf returns the context for the requests of one probe of a member. The caller calls done
// after those requests.
func probeOf(ctx context.Context, m *member) (_ context.Context, done func()) {
	m.proof.probing.Add(1)
	return context.WithValue(ctx, memberKey{}, m), func() { m.proof.probing.Add(-1) }
}

// dialForProbe opens a probe's connection, by the same route as those of requests.
func dialForProbe(ctx context.Context, _, _ string) (net.Conn, error) {
	m, _ := ctx.Value(memberKey{}).(*member)
	conn, err := m.dial(ctx)
	if err != nil {
		return nil, err
	}
	return &probeConn{Conn: conn, proof: m.proof}, nil
}

// probeConn is a probe's connection. Another process can take over an address only after the previous
// process has ended, which closes that process's connections. So the proof is lost when the other
// side closes this connection.
type probeConn struct {
	net.Conn
	proof  *proof
	closed atomic.Bool // this side has closed the connection
}

func (w *probeConn) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	// Between probes, a server sends nothing but the TLS alert that closes the connection.
	if !w.closed.Load() && (err != nil || w.proof.probing.Load() == 0) {
		w.proof.lose()
	}
	return n, err
}

func (w *probeConn) Close() error {
	w.closed.Store(true)
	return w.Conn.Close()
}

// processMayHaveEnded reports whether a probe's result means that the process which gave the proof may have ended.
// A server that accepts connections but is silent counts as merely slow, until it is DOWN.
func processMayHaveEnded(r health.Result) bool {
	switch r.Kind {
	case health.Refused, health.Unreachable, health.ConnectTimeout, health.Certificate, health.Protocol:
		return true
	default:
		return false
	}
}
