package daemon

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/reload/credscope"
	"github.com/kuberelay/kuberelay/internal/run/lock"
	"github.com/kuberelay/kuberelay/internal/status/observe"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// reloader builds a generation from a new configuration, and replaces the current generation with it.
type reloader struct {
	*base
	factories
	host     *host
	enforcer *enforce.Enforcer
	contexts *keptContexts

	mu      *lock.Mutex // held while the generation is replaced, or its certificates are read again
	stopped bool        // guarded by mu: no more reloads may begin
	state   atomic.Pointer[reloadState]
}

func newReloader(b *base, h *host, e *enforce.Enforcer, f factories) *reloader {
	r := &reloader{base: b, factories: f, host: h, enforcer: e}
	r.mu = lock.New("a reload", reloadTimeout, b.pulse.Of(stuckReload).Beat("a reload in progress"))
	hash := cmp.Or(b.initial.FileHash, hashFile(b.options.ConfigFile))
	now := time.Now()
	r.state.Store(&reloadState{loaded: now, hash: hash, versions: withFileVersions(nil, b.initial, hash, now)})
	return r
}

// reloadState describes the configuration file in force, and the last attempt to replace it. It is
// immutable.
type reloadState struct {
	hash     string // of the file in force
	versions []admin.FileVersion
	loaded   time.Time
	at       time.Time // of the last attempt; zero if there was none
	err      error     // why it was rejected

	change admin.Change // the last reload that has changed something
}

var (
	errStarting = errors.New("kuberelay is still starting: try again")
	errStopping = errors.New("kuberelay is stopping")
	errNoFile   = errors.New("no configuration file to load: kuberelay was started with flags")
)

// reloadTimeout is how long a reload may take, as disks may be slow. It covers two lookups of all Unix users in
// a directory that hangs, which take 12 s each.
const reloadTimeout = 25 * time.Second

// reloadAndAudit implements [Daemon.Reload].
func (r *reloader) reloadAndAudit(ctx context.Context) (changed []string, err error) {
	begun := time.Now()
	changed, by, err := r.reloadAndRecord(ctx, false)
	observe.Reload(r.clients.access.Load().Audit, r.options.ConfigFile, by, begun, changed, err)
	return changed, err
}

// reload loads and applies the configuration file. The caller writes the audit event. With force, it
// accepts gossip keys that cut off peers.
func (r *reloader) reload(ctx context.Context, force bool) (changed []string, err error) {
	changed, _, err = r.reloadAndRecord(ctx, force)
	return changed, err
}

// reloadAndRecord is reload, and also returns who has caused the changes.
func (r *reloader) reloadAndRecord(ctx context.Context, force bool) (changed []string, by operator.Identity, err error) {
	before := r.current.Load()
	changed, err = r.apply(ctx, force)
	if after := r.current.Load(); err == nil && after != before {
		by = after.adoptedBy
	}
	r.clients.recorder.Sync() // even a rejected reload may have opened a new log file
	return changed, by, err
}

// apply does the work of reload.
func (r *reloader) apply(ctx context.Context, force bool) (changed []string, err error) {
	if r.options.Load == nil {
		return nil, errNoFile
	}
	starting, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	if !poll(starting, 10*time.Millisecond, func() bool { return !r.life.starting.Load() }) {
		return nil, errStarting
	}
	if err := r.mu.Await(ctx, reloadTimeout); err != nil {
		return nil, err
	}
	defer r.mu.Unlock()
	if r.stopped {
		return nil, errStopping
	}
	hash := hashFile(r.options.ConfigFile) // for an Options.Load that sets no FileHash
	defer func() { r.noteReload(hash, err) }()

	old := r.current.Load()
	reopenErr := old.audit.Reopen() // it may have been rotated
	if reopenErr != nil {
		r.log.Error("cannot reopen the audit log", zap.Error(reopenErr))
	}
	r.refreshCertificates()
	cfg, err := r.load()
	if err != nil {
		return nil, err
	}
	hash = cmp.Or(cfg.FileHash, hash)
	for _, c := range cfg.Credentials { // so that replaced credential files are in use when the reload returns
		if kept := old.credential(c.Name); kept != nil {
			kept.live.Refresh(ctx)
		}
	}
	changed, err = r.replace(ctx, cfg, old, force)
	if err != nil {
		return nil, err
	}
	// These problems are reported, but are no reason to reject the configuration.
	if reopenErr != nil && cfg.Audit == old.config.Audit {
		changed = append(changed, reopenErr.Error())
	}
	unusable := credscope.Problems(cfg)
	if len(unusable) > 0 {
		r.log.Warn("the reload found unusable files, and applied the rest", zap.Strings("problems", unusable))
	}
	return append(changed, unusable...), nil
}

// loadError rejects a reload before anything was built. Its cause may go away without a change of the
// configuration file, as when a missing file appears.
type loadError struct{ error }

func (e loadError) Unwrap() error { return e.error }

// load reads and checks the next configuration, and has no other effect. The caller holds r.mu.
func (r *reloader) load() (*config.Configuration, error) {
	cfg, err := r.options.Load()
	if err == nil {
		err = credscope.CheckReload(r.current.Load().config, cfg)
	}
	if err != nil {
		return nil, loadError{err}
	}
	return cfg, nil
}

// replace builds a configuration and puts it into force.
func (r *reloader) replace(ctx context.Context, cfg *config.Configuration, old *generation, force bool) ([]string, error) {
	plan := r.plan(old, cfg)
	var undo cleanups
	next, err := r.generate(cfg, old, &undo)
	if err == nil {
		err = next.open(ctx, old)
	}
	if err == nil { // this advises a restart, so the errors that would also fail a restart come first
		err = plan.Rejection
	}
	var renewRelay func()
	if err == nil {
		renewRelay, err = r.host.relay.Prepare(cfg.Gossip)
	}
	if err == nil {
		err = r.host.peers.Reload(cfg.Gossip, force)
	}
	if err != nil {
		undo.run(r.log)
		return nil, err
	}
	for _, field := range plan.Waiting {
		r.log.Warn("a change of the configuration takes effect at the next restart", zap.String("field", field))
	}
	next.waiting = plan.Waiting
	r.logSwitches(old, next)
	renewRelay()
	next.start(r.life.ctx)
	r.adopt(next, operator.FromContext(ctx))
	for _, c := range next.changes {
		c.Apply()
	}
	r.host.relay.EndRemoved()
	r.enforcer.UpdatePeers()
	for _, u := range next.updates {
		if err := u.listener.Update(u.service); err != nil {
			r.log.Warn("cannot change the mode of a listener's socket",
				zap.String("listener", u.service.Config.Name), zap.Error(err))
		}
	}
	r.recordTrust(next.adoptedBy)
	for _, l := range next.fresh.listeners {
		l.Serve(r.life.ctx, &r.life.work)
	}
	limits := make(map[string]limit.Config, len(cfg.Clients))
	for i := range cfg.Clients {
		limits[cfg.Clients[i].Name] = cfg.Clients[i].Limits
	}
	r.clients.counts.Limit(limits)
	if old.config.Log.Level != cfg.Log.Level {
		_ = r.setLogLevel(cfg.Log.Level) // validated with the configuration
	}
	r.retire(old, next)
	r.contexts.saveNow()
	r.clients.key.SaveAs(r.options.signingKeyFile(cfg), r.log)
	changed := slices.Concat(next.changed, next.files.Since(old.files), plan.Changes, plan.Effects.Lines())
	if len(changed) > 0 {
		state := *r.state.Load()
		state.change = admin.Change{At: time.Now().UTC(), Changed: slices.Clone(changed), AddsClient: new(plan.AddsClient)}
		r.state.Store(&state)
	}
	return append(changed, plan.WaitingLines()...), nil
}

// logSwitches warns of each cluster name and each listener that may lead to a different cluster
// after the reload.
func (r *reloader) logSwitches(old, next *generation) {
	for _, c := range next.fresh.clusters {
		if before := old.cluster(c.Config().Name); before != nil && !cluster.Same(c, before) {
			r.log.Warn("the cluster's new kubeconfig names another server or CA; requests go there from now on",
				zap.String("cluster", c.Config().Name),
				zap.Strings("upstreams", c.IDs()), zap.Strings("previous", before.IDs()))
		}
	}
	for _, u := range next.updates {
		before := u.listener.Config()
		current := u.service.Config
		if before.Cluster != current.Cluster {
			r.log.Warn("the listener serves another cluster from now on",
				zap.String("listener", current.Name), zap.String("cluster", current.Cluster),
				zap.String("previous", before.Cluster))
		}
	}
}

// adopt makes a generation the current one. caller is who has asked for that.
func (r *reloader) adopt(g *generation, caller operator.Identity) {
	g.adoptedBy = r.expectRecord(g, caller)
	r.current.Store(g)
	r.clients.shells.Configure(g.config.Recording)
	r.enforcer.Adopt(g.config, g.access, g.clusters)
}

// noteReload records how an attempt ended, and logs it.
func (r *reloader) noteReload(hash string, err error) {
	now := time.Now()
	state := *r.state.Load()
	state.at = now
	state.err = err
	if err == nil {
		state.versions = withFileVersions(state.versions, r.current.Load().config, hash, now)
		state.hash = hash
		state.loaded = now
	}
	r.state.Store(&state)
	r.host.advertise()
	r.host.peers.Describe()
	file := zap.String("file", r.options.ConfigFile)
	if err != nil {
		r.event(admin.EventReload, "configuration reload rejected: "+err.Error())
		r.log.Error("configuration reload rejected; keeping the previous configuration", file, zap.Error(err))
		return
	}
	r.event(admin.EventReload, "configuration reloaded")
	r.log.Info("configuration reloaded", file)
}

func (r *reloader) setLogLevel(level string) error {
	parsed, err := zapcore.ParseLevel(level)
	if err != nil {
		return err
	}
	if r.options.Level != nil {
		r.options.Level.SetLevel(parsed)
	}
	return nil
}

// hashFile returns the SHA-256 of a file in hex, or "" if the file cannot be read.
func hashFile(path string) string {
	if path == "" {
		return ""
	}
	raw, err := strictyaml.ReadFile(path)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:])
}

// reloadWait is how long a shutdown waits for a reload in progress.
const reloadWait = 2 * time.Second

// stop waits for a reload in progress, and refuses later ones. It gives up on a stuck reload, which
// must not keep requests from ending cleanly.
func (r *reloader) stop(ctx context.Context) {
	if err := r.mu.Await(ctx, reloadWait); err != nil {
		r.log.Error("stopping in spite of a reload that does not end", zap.Error(err))
		return
	}
	r.stopped = true
	r.mu.Unlock()
}
