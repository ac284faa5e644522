package daemon

import (
	"context"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/status/latest"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// base is the state that all components of a daemon share. It refers to no component.
type base struct {
	options Options
	initial *config.Configuration // the configuration at startup; some fields change only with a restart
	life    lifetime

	log     *zap.Logger
	metrics *admin.Metrics
	latest  latest.Requests
	events  admin.Events
	pulse   stall.Monitor // watches everything that could get stuck

	registry accesscontrol.Registry     // the requests in flight
	current  atomic.Pointer[generation] // only the reloader stores it
}

// The parts that can get stuck. These names appear in the status, and in the label "what" of
// kuberelay_stalled.
const (
	stuckReload    = "reload"
	stuckDecisions = "decisions"
	stuckState     = "state file"
	stuckRequests  = "requests in flight"
	stuckGossip    = "gossip"
	stuckAudit     = "audit log"
	stuckStatus    = "status"
	stuckHealth    = "health checks of cluster " // followed by the cluster's name
)

func newBase(cfg *config.Configuration, o Options) *base {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.CacheDirectory == "" && cfg.StateFile != "" {
		o.CacheDirectory = filepath.Dir(cfg.StateFile)
	}
	b := &base{options: o, initial: cfg, log: o.Log, metrics: admin.NewMetrics(admin.Build{Version: o.Version})}
	b.life.ctx, b.life.cancel = context.WithCancel(context.Background())
	if o.sleeps(cfg) {
		b.life.rest = new(idle.Gate)
	}
	b.life.failed = make(chan error, 1)
	b.life.started.Store(new(time.Now()))
	return b
}

// event adds an event to those that the status shows.
func (b *base) event(kind, text string) { b.events.Add(admin.Event{Kind: kind, Text: text}) }

// lifetime says whether the daemon is starting or stopping, and tracks its background work.
type lifetime struct {
	started  atomic.Pointer[time.Time] // never nil
	starting atomic.Bool               // Start is using the first generation, so reloads have to wait
	stopping atomic.Bool               // clients should go elsewhere
	failed   chan error                // cap 1: a listener broke

	ctx    context.Context // of the background work
	cancel context.CancelFunc
	work   sync.WaitGroup
	rest   *idle.Gate // closed in idle mode; nil unless [Options.sleeps]
}

// loop runs f in the background, and restarts it after a panic. Idle mode cancels f's context, and f is
// restarted when idle mode ends. Stop waits for f.
func (l *lifetime) loop(place *guard.Place, f func(context.Context)) {
	place.GoLoopIn(l.ctx, &l.work, func() { l.rest.Run(l.ctx, f) })
}

func (l *lifetime) fail(err error) {
	select {
	case l.failed <- err:
	default: // only the first error is reported
	}
}
