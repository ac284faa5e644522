package admin

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
	"github.com/kuberelay/kuberelay/internal/net/proxyheader"
	guarded "github.com/kuberelay/kuberelay/internal/run/guard"
)

// Limits of the server. Nothing here takes long, and a scrape comes every few
// seconds.
const (
	readHeaderTimeout = 5 * time.Second
	readTimeout       = 10 * time.Second
	writeTimeout      = 30 * time.Second
	idleTimeout       = 2 * time.Minute
	maxHeaderBytes    = 16 << 10
	maxConnections    = 128
)

// Config configures the admin server and the control socket.
type Config struct {
	// Address is the host:port for the status page, metrics and health endpoints. Port 0 picks a
	// free port, and an empty value disables the server. Only operators on this machine see reasons
	// and exec sessions there. Anyone else who reaches it sees the rest, including user names, so use a
	// loopback or internal address.
	Address string `yaml:"address"`

	// MetricsAddress is a host:port that serves only /metrics, /healthz and /readyz, for Prometheus
	// and load balancers. These endpoints do not reveal who has logged in. A PROXY protocol header
	// is accepted and ignored. Default: disabled.
	MetricsAddress string `yaml:"metricsAddress"`

	// Hosts are additional names, without a port, to accept in the Host header. Both addresses
	// always accept IP addresses, localhost, the host in Address, and this machine's full and short
	// name. MetricsAddress also accepts this host's names from the rest of the configuration. Other
	// names get 421, except for /healthz and /readyz on MetricsAddress.
	Hosts []string `yaml:"hosts"`

	// ControlSocket is the path of the Unix socket (mode 0660) for operator commands such as drain,
	// revoke and reload. It also serves the same pages as Address, and pprof profiles. Default:
	// disabled.
	ControlSocket string `yaml:"controlSocket"`
}

// Validate reports an address that cannot be listened on. An empty one is fine.
func (c Config) Validate() error {
	if c.Address == "" {
		return nil
	}
	_, port, err := net.SplitHostPort(c.Address)
	if err == nil {
		_, err = net.DefaultResolver.LookupPort(context.Background(), "tcp", port)
	}
	if err != nil {
		return fmt.Errorf("%q is not a host:port, such as 127.0.0.1:9801: %w", c.Address, err)
	}
	return nil
}

// Options are what the server serves.
type Options struct {
	Status   func() Status // for /api/v1/status; required
	Ready    func() error  // nil if load balancers should send every cluster's clients here, else why not; required
	Moving   func() error  // nil if no part of the process is stuck, else which parts are, and since when; may be nil
	Registry *Registry     // for /metrics; required
	Log      *zap.Logger   // nil: none
	Source   string        // the name of the address option in errors; default "--admin-address"
	Hosts    string        // the name of the option for Config.Hosts in responses; empty if it cannot be set

	// MetricsOnly serves only /metrics, /healthz and /readyz. For load balancers, the two health
	// endpoints then accept any Host, and a connection may begin with a PROXY header.
	MetricsOnly bool

	// Names returns host names to accept besides [Config.Hosts]. It is called while serving requests,
	// so the names may change. It may be nil.
	Names func() []string

	// ClusterReady is like Ready, but checks only the host and one cluster. It returns a
	// [*NotFoundError] for an unknown cluster. If ClusterReady is nil, Ready is used instead.
	ClusterReady func(name string) error

	// InControlGroup reports whether a local user is in the control socket's group. Only its members, root
	// and the user of this process get a status that is not [Status.Redacted]. It is nil for a proxy, whose
	// status has nothing to hide.
	InControlGroup func(ctx context.Context, uid uint32) bool
}

// Server is the admin server. Make one with [New], then Start it once.
type Server struct {
	address string
	options Options
	http    *http.Server
	limiter *connlimit.Limiter           // bounds connections, and closes idle ones to make room
	peerOf  func(net.Conn) peercred.Peer // tests replace it

	mu       sync.Mutex
	listener net.Listener  // guarded by mu; nil before Start
	done     chan struct{} // closed when serving ended
	err      error         // why serving ended; written before done is closed
}

// New checks the configuration and prepares the server. It does not listen yet.
func New(cfg Config, o Options) (*Server, error) {
	if o.Source == "" {
		o.Source = "--admin-address"
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if cfg.Address == "" {
		return nil, fmt.Errorf("%s: no address given", o.Source)
	}
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("%s: %w", o.Source, err)
	}
	p, err := newPages(o, o.isOperator)
	if err != nil {
		return nil, err
	}
	hostname, err := os.Hostname()
	if err != nil {
		o.Log.Warn("cannot determine this machine's host name: the admin server rejects requests for that name", zap.Error(err))
	}
	names := namesOf(cfg.Address, hostname, cfg.Hosts)
	s := &Server{address: cfg.Address, options: o, done: make(chan struct{}), limiter: connlimit.New(maxConnections, nil), peerOf: peercred.Of}
	counted := s.limiter.Handler(guard(names, o, p.handler()), http.HandlerFunc(serveBusy))
	s.http = newHTTP(new(responseBuffer).handler(counted), p.errorLog)
	s.http.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
		return s.limiter.Enter(withCaller(ctx, c, s.peerOf), c, connlimit.Host(c.RemoteAddr()))
	}
	return s, nil
}

// serveBusy responds with 503 when the connection limit is reached and no connection is idle.
func serveBusy(w http.ResponseWriter, _ *http.Request) {
	text(w, http.StatusServiceUnavailable,
		fmt.Sprintf("all %d connections of the admin server are in use: try again\n", maxConnections))
}

// hostAdvice says which option makes the server accept another host name.
func (o Options) hostAdvice() string {
	if o.Hosts == "" {
		return ": set " + o.Source + " to that name instead of an address, or request the address"
	}
	return ": add the name to " + o.Hosts
}

func newHTTP(h http.Handler, errorLog *log.Logger) *http.Server {
	return &http.Server{
		Handler:           requestGuard.Handler(h),
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          errorLog,
	}
}

var (
	serveGuard   = guarded.At("admin server")
	acceptGuard  = guarded.At("admin server accept")
	stopGuard    = guarded.At("admin server end")
	requestGuard = guarded.At("admin request")
)

// Start binds the address and begins to serve. Its error names the option and
// the address, such as "--admin-address: listen tcp 127.0.0.1:9801: bind:
// address already in use". When ctx ends, serving ends at once; [Server.Shutdown]
// lets requests finish.
func (s *Server) Start(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener != nil {
		return errors.New("admin server: already started")
	}
	l, err := listen.TCP(ctx, s.address)
	if err != nil {
		return fmt.Errorf("%s: %w", s.options.Source, err)
	}
	s.listener = l
	if err := peercred.Check(l); err != nil && s.options.InControlGroup != nil {
		s.options.Log.Warn("this system does not say who calls the admin address, so nobody sees reasons and exec sessions there; "+
			"use the control socket", zap.Error(err))
	}
	l = s.limiter.Listen(l)
	if s.options.MetricsOnly {
		l = proxyheader.Ignore(l)
	}
	release := stopGuard.OnDone(ctx, func() { _ = s.http.Close() })
	s.err = guarded.ErrPanicked // replaced unless Serve panics
	serveGuard.Go(func() {
		if err := s.http.Serve(acceptGuard.Listener(l)); !errors.Is(err, http.ErrServerClosed) {
			s.err = fmt.Errorf("admin server on %s: %w", l.Addr(), err)
			return
		}
		s.err = nil
	}, func() { release(); close(s.done) })
	return nil
}

// Addr is the bound address, nil before Start.
func (s *Server) Addr() net.Addr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener == nil {
		return nil
	}
	return s.listener.Addr()
}

// Done is closed when a started server stops serving: after the end of ctx,
// after Shutdown, or when its listener failed.
func (s *Server) Done() <-chan struct{} { return s.done }

// Err returns the error that stopped the server. It is nil while the server runs, and if ctx or
// Shutdown stopped it.
func (s *Server) Err() error {
	select {
	case <-s.done:
		return s.err
	default:
		return nil
	}
}

// Shutdown stops accepting connections, and waits until requests in flight have finished and the
// server has stopped. If ctx ends first, it aborts the requests and returns ctx's error. It may be
// called before Start, and more than once.
func (s *Server) Shutdown(ctx context.Context) error {
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
		err = fmt.Errorf("admin server: %w", err)
	}
	s.mu.Lock()
	started := s.listener != nil
	s.mu.Unlock()
	if started {
		<-s.done
	}
	return err
}
