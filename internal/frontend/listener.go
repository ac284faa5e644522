// Package frontend is the side that faces the clients: one [Listener] for each
// address, with its sockets, its certificates, its connections, and who is at the
// other end of each. It hands requests to a [Service], which a reload replaces
// without touching the connections.
package frontend

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/crl"
	"github.com/kuberelay/kuberelay/internal/http/h1server"
	"github.com/kuberelay/kuberelay/internal/http/h2server"
	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/proxyheader"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
)

// Options are what a [Listener] is built from, besides its configuration.
type Options struct {
	Log *zap.Logger
	// Inherited are the sockets that systemd has passed.
	Inherited listen.Inherited
	// OptionalTLS is nil unless the listener serves both TLS and plain HTTP. It replaces the configuration's TLS.
	OptionalTLS *OptionalTLS
	// Full responds to a request when the listener is at its connection limit, which is passed as an argument.
	Full func(w http.ResponseWriter, limit int)
	// Failed is called when a socket breaks while it is served.
	Failed func(error)
}

// Listener serves one address. Its methods are safe for concurrent use, but [Listener.Open] must return
// before any method that uses the sockets is called. [Listener.Addr] may be called at any time.
type Listener struct {
	options Options
	log     *zap.Logger
	address string
	service atomic.Pointer[Service] // set before Open
	server  *h1server.Server
	http2   *h2server.Server    // gets its connections from server
	sockets []net.Listener      // set by Open
	limiter *connlimit.Limiter  // the connections, and how many there may be
	passed  *passthrough.Server // takes the connections in the modes passthrough and connect
	host    hostAddresses

	addrs       atomic.Pointer[[]net.Addr] // of the sockets; nil before Open
	revocations atomic.Pointer[crl.Lists]  // in force for clients' certificates; nil: there are none

	refusals  logthrottle.Throttle // log lines about refused connections
	accepting sync.WaitGroup       // the sockets' accept loops, and the waits for PROXY headers and first bytes

	refusedHeaders atomic.Uint64 // connections closed because of a PROXY header
}

const (
	// readHeaderTimeout bounds the TLS handshake, and then the reading of each request's headers.
	readHeaderTimeout = 10 * time.Second
	// idleTimeout is how long a connection may stay without a request.
	idleTimeout = 5 * time.Minute
	// maxRefusals bounds the different refusals that are logged within a throttle's
	// interval: clients can cause any number.
	maxRefusals = 16
)

// New prepares a listener. Call [Listener.Update] next.
func New(c config.Listener, o Options) *Listener {
	l := &Listener{options: o, log: o.Log, address: c.Address, refusals: logthrottle.Throttle{Max: maxRefusals}}
	l.limiter = connlimit.Shared(l.refused)
	l.passed = passthrough.NewServer(o.Log, l.limiter)
	full := func(w http.ResponseWriter, _ *http.Request) { o.Full(w, l.limiter.Limit()) }
	l.server = &h1server.Server{
		Handler:        requestGuard.Handler(l.limiter.Handler(http.HandlerFunc(l.serve), http.HandlerFunc(full))),
		MaxHeaderBytes: c.MaxHeaderBytes,
		HeadTimeout:    readHeaderTimeout,
		IdleTimeout:    idleTimeout,
		ConnContext:    l.connected,
		NextProto:      l.serveHTTP2,
		Refused:        l.malformed,
		AcceptFailed: func(err error) {
			l.log.Error("cannot accept a connection: trying again", zap.String("listener", l.Config().Name), zap.Error(err))
		},
		HandshakeFailed: func(client net.Addr, err error) { // debug level, since any client can cause this
			if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && proxyheader.Begins(record.RecordHeader) {
				l.refuseHeader(client, errUnlisted)
			}
			l.log.Debug("TLS handshake error", zap.Stringer("peer", client), zap.Error(err))
		},
	}
	l.http2 = h2server.New(h2server.Options{
		Handler: l.server.Handler, MaxHeaderBytes: c.MaxHeaderBytes,
		HeadTimeout: readHeaderTimeout, IdleTimeout: idleTimeout, Refused: l.malformed,
		LongRunning: mayBeWatch,
	})
	return l
}

// Config returns the listener's current configuration.
func (l *Listener) Config() config.Listener { return l.service.Load().Config }

// Address is the configured address.
func (l *Listener) Address() string { return l.address }

// MaxHeaderBytes is the header limit in effect, which [Listener.Update] does not change.
func (l *Listener) MaxHeaderBytes() int { return l.server.MaxHeaderBytes }

// Addr is the address in use; nil before [Listener.Open].
func (l *Listener) Addr() net.Addr {
	if addrs := l.Addrs(); addrs != nil {
		return addrs[0]
	}
	return nil
}

// Addrs is like [Listener.Addr] for all sockets, of which systemd may pass several.
func (l *Listener) Addrs() []net.Addr {
	if addrs := l.addrs.Load(); addrs != nil {
		return *addrs
	}
	return nil
}

// OpenError means that a listener cannot open its address. It has the text of its cause.
type OpenError struct{ Err error }

func (e *OpenError) Error() string { return e.Err.Error() }
func (e *OpenError) Unwrap() error { return e.Err }

// Open opens the address. Connections wait in the kernel's queue until
// [Listener.Serve]. The address may overlap with those of the replaced listeners, which the
// caller is about to retire.
func (l *Listener) Open(ctx context.Context, replaced ...*Listener) error {
	c := l.Config()
	o := listen.Options{Log: l.log, SocketMode: os.FileMode(c.SocketMode), MaxConnections: -1} // l.limiter bounds the connections
	var closing []net.Listener
	for _, old := range replaced {
		if !strings.HasPrefix(old.address, "systemd:") { // systemd keeps its socket open
			closing = append(closing, old.sockets...)
		}
	}
	sockets, err := l.options.Inherited.Replace(ctx, l.address, o, closing)
	if err != nil {
		return &OpenError{err}
	}
	l.sockets = sockets
	if err := l.CheckBound(c); err != nil {
		l.Close()
		l.sockets = nil
		return err
	}
	addrs := make([]net.Addr, len(sockets))
	for i, socket := range sockets {
		addrs[i] = socket.Addr()
	}
	l.addrs.Store(&addrs)
	return nil
}

// CheckBound returns an error, which names the listener, if a configuration must not
// be served at the addresses that its sockets are bound to.
func (l *Listener) CheckBound(c config.Listener) error {
	for _, socket := range l.sockets {
		if err := c.CheckBound(socket.Addr()); err != nil {
			return err
		}
	}
	return l.options.Inherited.CheckMode(l.address, os.FileMode(c.SocketMode))
}

var (
	listenerGuard        = guard.At("listener")
	acceptGuard          = guard.At("accept")
	retiredListenerGuard = guard.At("retired listener")
	peerLookupGuard      = guard.At("connection's peer")
	requestGuard         = guard.At("request")
)

// Serve handles each connection of an opened listener in its own goroutine, until the listener is closed.
func (l *Listener) Serve(ctx context.Context, work *sync.WaitGroup) {
	l.warnIfExposed()
	for _, socket := range l.sockets {
		admitted := l.forOwner(socket)
		l.accepting.Add(1)
		listenerGuard.GoLoopIn(ctx, work, func() {
			err := l.serveSocket(admitted)
			if !errors.Is(err, net.ErrClosed) { // by Close
				l.options.Failed(fmt.Errorf("listener %s: %w", l.Config().Name, err))
			}
		}, l.accepting.Done)
	}
}

// serveSocket serves one of the listener's sockets until Accept fails.
func (l *Listener) serveSocket(socket net.Listener) error {
	if l.options.OptionalTLS == nil {
		return l.serveAll(&proxyProtocolListener{socket, l})
	}
	open, cancel := context.WithCancel(context.Background())
	defer cancel()
	return l.serveAll(&optionalTLSListener{socket, l, open})
}

// serveAll serves the connections of a socket until Accept fails.
func (l *Listener) serveAll(socket net.Listener) error { return l.serveAllWith(socket, l.prepare) }

func (l *Listener) serveAllWith(socket net.Listener, prepare listen.Prepare) error {
	return l.server.Serve(acceptGuard.Listener(listen.Prepared(l.limiter.Listen(l.passed.Divert(socket)), prepare)))
}

// warnIfExposed warns of a single listener that other machines can reach.
func (l *Listener) warnIfExposed() {
	for _, socket := range l.sockets {
		if l.Config().Mode == config.Single && !listen.Loopback(socket.Addr()) {
			l.log.Warn("the listener is not on a loopback address: anyone who reaches it calls the cluster with this kubeconfig's credential",
				zap.Stringer("address", socket.Addr()))
		}
	}
}

// chmod changes the mode of a Unix socket that the listener has created.
func (l *Listener) chmod(mode os.FileMode) (err error) {
	for _, socket := range l.sockets {
		err = errors.Join(err, listen.Chmod(socket, mode))
	}
	return err
}
