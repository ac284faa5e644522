package cluster

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// nameHeadStart is how long a dial by name runs alone. Package net gives the first of two address
	// families the same.
	nameHeadStart = 300 * time.Millisecond
	// lastAddressFor is how long the last address is tried once the name has not resolved. When a VPN
	// is down, packets to that address vanish, and the resolver's answer is the best explanation.
	lastAddressFor = 2 * time.Second
)

// lastAddresses remembers where each name was last reached. kubectl looks a name up once, and then
// keeps its connection. kuberelay opens many, so a slow or failing name server must not hold them up.
type lastAddresses struct {
	byName sync.Map // IP:port by host:port
	// responded is when any of the cluster's servers last responded to a probe.
	responded published[time.Time]
}

// timeoutAfter returns how long the last address is tried after a failed lookup. If only the name
// server has failed, that is for as long as kubectl proxy would wait on its open connection.
func (l *lastAddresses) timeoutAfter(lookup *net.DNSError) time.Duration {
	if lookup.IsNotFound {
		return lastAddressFor
	}
	return max(lastAddressFor, time.Until(l.responded.load().Add(silence.Limit)))
}

// keepOnly replaces a name's last address, unless it is among those that the name has now.
func (l *lastAddresses) keepOnly(name string, listed []string) {
	if last, ok := l.byName.Load(name); ok && len(listed) > 0 && !slices.Contains(listed, last.(string)) {
		l.byName.CompareAndSwap(name, last, listed[0])
	}
}

// around returns a dial func that also tries a name's last address if the dial by name is slow, or
// if the name does not resolve. The address may have changed hands, so the caller must verify the
// server's certificate.
func (l *lastAddresses) around(dial h1.DialFunc) h1.DialFunc {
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

var dialingLast = guard.At("connection to a name's last address")

// dialEither returns the first connection that it gets, or else the name's error.
func (l *lastAddresses) dialEither(ctx context.Context, dial h1.DialFunc, network, name, last string) (net.Conn, error) {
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
	second := dialingLast.After(nameHeadStart, dialLast)
	conn, err := dial(ctx, network, name)
	lookup, unresolved := errors.AsType[*net.DNSError](err)
	if unresolved {
		defer dialingLast.After(l.timeoutAfter(lookup), cancel).Stop()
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
