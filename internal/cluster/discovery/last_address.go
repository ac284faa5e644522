package discovery

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// nameHeadStart is how long a dial by name runs before the last address is dialled too. It equals the
	// default of [net.Dialer.FallbackDelay].
	nameHeadStart = 300 * time.Millisecond
	// lastAddressTimeout limits the dial to the last address after a failed DNS lookup. It is short because
	// the cause may be a VPN that is down: the dial then hangs, and the DNS error is more helpful.
	lastAddressTimeout = 2 * time.Second
)

// LastAddresses caches the address at which each DNS name was last reached. kubectl resolves a name once
// and keeps its connection. kuberelay opens many connections, and a slow or failing DNS server must not
// delay them.
type LastAddresses struct {
	byName sync.Map // IP:port by host:port
	// responded is when any of the cluster's servers last responded to a probe.
	responded atomic.Pointer[time.Time]
}

// timeoutAfter returns how long the last address is tried after a failed lookup. If only the name
// server has failed, that is for as long as kubectl proxy would wait on its open connection.
func (l *LastAddresses) timeoutAfter(lookup *net.DNSError) time.Duration {
	responded := l.responded.Load()
	if lookup.IsNotFound || responded == nil {
		return lastAddressTimeout
	}
	return max(lastAddressTimeout, time.Until(responded.Add(silence.Limit)))
}

// NoteResponse records that one of the cluster's servers has responded to a probe.
func (l *LastAddresses) NoteResponse() { l.responded.Store(new(time.Now())) }

// Update replaces a name's last address if DNS no longer lists it.
func (l *LastAddresses) Update(name string, listed []string) {
	if last, ok := l.byName.Load(name); ok && len(listed) > 0 && !slices.Contains(listed, last.(string)) {
		l.byName.CompareAndSwap(name, last, listed[0])
	}
}

// WrapDial returns a dial func that also tries a name's last address if the dial by name is slow, or if the
// name does not resolve. The address may have been reassigned, so the caller must verify the server's
// certificate.
func (l *LastAddresses) WrapDial(dial httpclient.DialFunc) httpclient.DialFunc {
	return func(ctx context.Context, network, name string) (conn net.Conn, err error) {
		if last, ok := l.byName.Load(name); ok {
			conn, err = l.dialEither(ctx, dial, network, name, last.(string))
		} else {
			conn, err = dial(ctx, network, name)
		}
		if err == nil {
			l.byName.Store(name, conn.RemoteAddr().String())
		}
		return conn, err
	}
}

var lastAddressDialGuard = guard.At("connection to a name's last address")

// dialEither races a dial by name against a delayed dial to the last address. If both fail, it returns the
// error of the dial by name.
func (l *LastAddresses) dialEither(ctx context.Context, dial httpclient.DialFunc, network, name, last string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var other net.Conn
	done := make(chan struct{})
	dialLast := func() {
		defer close(done)
		if conn, err := dial(ctx, network, last); err == nil {
			other = conn
			cancel()
		}
	}
	second := lastAddressDialGuard.After(nameHeadStart, dialLast)
	conn, err := dial(ctx, network, name)
	lookup, unresolved := errors.AsType[*net.DNSError](err)
	if unresolved {
		defer lastAddressDialGuard.After(l.timeoutAfter(lookup), cancel).Stop()
	} else {
		cancel()
	}
	if !second.Stop() {
		<-done
	} else if unresolved {
		dialLast()
	}
	if conn != nil && other != nil {
		other.Close()
	}
	if conn = cmp.Or(conn, other); conn != nil {
		return conn, nil
	}
	return nil, err
}
