package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/daemon/frontend"
	"github.com/kuberelay/kuberelay/internal/daemon/observe"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// reloadState is the configuration file in force, and how the last attempt to replace it
// ended. It is immutable.
type reloadState struct {
	hash   string // of the file in force
	loaded time.Time
	at     time.Time // of the last attempt; zero: none
	err    error     // why it was rejected

	change admin.Change // the last reload that has changed something
}

var (
	errStarting = errors.New("kuberelay is still starting: try again")
	errStopping = errors.New("kuberelay is stopping")
	errNoFile   = errors.New("no configuration file to load: kuberelay was started with flags")
)

// reloadTimeout is how long a reload may take, as disks may be slow.
const reloadTimeout = 20 * time.Second

// Reload reads the configuration file again and puts it into force, as a whole or not at
// all; it returns a description of each change. What has not changed goes on undisturbed.
// What a client has open and would no longer be allowed ends. The audit log and the
// certificates are reopened in any case. A key ring that would cut off a peer is
// refused.
//
// Reload writes an audit event of its own, as the control socket does for its commands.
func (d *Daemon) Reload(ctx context.Context) (changed []string, err error) {
	begun := time.Now()
	changed, err = d.reload(ctx, false)
	observe.Reload(d.access.Load().Audit, d.options.ConfigFile, begun, changed, err)
	return changed, err
}

// reload is Reload. With force, it may cut off peers.
func (d *Daemon) reload(ctx context.Context, force bool) (changed []string, err error) {
	if d.options.Load == nil {
		return nil, errNoFile
	}
	starting, cancel := context.WithTimeout(ctx, reloadTimeout)
	defer cancel()
	if !poll(starting, 10*time.Millisecond, func() bool { return !d.starting.Load() }) {
		return nil, errStarting
	}
	if err := d.reloading.Await(ctx, reloadTimeout); err != nil {
		return nil, err
	}
	defer d.reloading.Unlock()
	if d.stopped {
		return nil, errStopping
	}
	hash := hashFile(d.options.ConfigFile)
	defer func() { d.noteReload(hash, err) }()

	old := d.current.Load()
	reopened := old.audit.Reopen() // it may have been rotated
	if reopened != nil {
		d.log.Error("cannot reopen the audit log", zap.Error(reopened))
	}
	old.refreshCertificates(d.relay)
	cfg, err := d.options.Load()
	if err != nil {
		return nil, err
	}
	if changed, err = d.replace(ctx, cfg, old, force); err == nil && reopened != nil && cfg.Audit == old.config.Audit {
		changed = append(changed, reopened.Error()) // no reason to reject the rest
	}
	return changed, err
}

// compare says whose rights a reload of a file with this content would change.
func (d *Daemon) compare(file string) ([]string, error) {
	if d.options.Load == nil {
		return nil, errNoFile
	}
	next, err := config.Parse([]byte(file), d.options.ConfigFile) // the path leads to the hostFile
	if err != nil {
		return nil, err
	}
	return configdiff.Rights(d.current.Load().config, next), nil
}

// replace builds a configuration and puts it into force.
func (d *Daemon) replace(ctx context.Context, cfg *config.Configuration, old *generation, force bool) ([]string, error) {
	var undo cleanups
	next, err := d.generate(cfg, old, &undo)
	if err == nil {
		err = next.open(ctx, old)
	}
	var renewRelay func()
	if err == nil {
		renewRelay, err = d.relay.Prepare(cfg.Gossip)
	}
	if err == nil {
		err = d.peers.Reload(cfg.Gossip, force)
	}
	if err != nil {
		undo.run(d.log)
		return nil, err
	}
	for _, field := range configdiff.NeedRestart(old.config, cfg) {
		d.log.Warn("a change of the configuration takes effect at the next restart", zap.String("field", field))
	}
	next.waiting = configdiff.NeedRestart(d.first, cfg)
	d.logSwitches(old, next)
	renewRelay()
	next.start(d.background)
	d.adopt(next)
	for _, c := range next.changes {
		c.Apply()
	}
	d.relay.EndRemoved()
	next.shareDescriptors()
	d.enforcer.UpdatePeers()
	for _, u := range next.updates {
		if err := u.listener.Update(u.service); err != nil {
			d.log.Warn("cannot change the mode of a listener's socket", zap.String("listener", u.service.Config.Name), zap.Error(err))
		}
	}
	for _, l := range next.fresh.listeners {
		l.Serve(d.background, &d.work)
	}
	limits := make(map[string]limit.Config, len(cfg.Clients))
	for i := range cfg.Clients {
		limits[cfg.Clients[i].Name] = cfg.Clients[i].Limits
	}
	d.counts.Limit(limits)
	if old.config.Log.Level != cfg.Log.Level {
		_ = d.setLogLevel(cfg.Log.Level) // validated with the configuration
	}
	d.retire(old, next)
	changed := slices.Concat(next.changed, next.files.Since(old.files), configdiff.Changes(old.config, cfg))
	if len(changed) > 0 {
		state := *d.reloads.Load()
		state.change = admin.Change{At: time.Now().UTC(), Changed: slices.Clone(changed)}
		d.reloads.Store(&state)
	}
	if len(next.waiting) > 0 {
		changed = append(changed, "waiting for a restart: "+strings.Join(next.waiting, ", "))
	}
	return changed, nil
}

// logSwitches logs each name of a cluster and each listener that may lead to another cluster after a
// reload.
func (d *Daemon) logSwitches(old, next *generation) {
	for _, c := range next.fresh.clusters {
		if before := old.cluster(c.Config().Name); before != nil && !cluster.Same(c, before) {
			d.log.Warn("the cluster's new kubeconfig names another server or authority; requests go there from now on",
				zap.String("cluster", c.Config().Name), zap.Strings("upstreams", c.IDs()), zap.Strings("previous", before.IDs()))
		}
	}
	for _, u := range next.updates {
		if before, now := u.listener.Config(), u.service.Config; before.Cluster != now.Cluster {
			d.log.Warn("the listener serves another cluster from now on",
				zap.String("listener", now.Name), zap.String("cluster", now.Cluster), zap.String("previous", before.Cluster))
		}
	}
}

// adopt makes a generation the current one.
func (d *Daemon) adopt(g *generation) {
	d.current.Store(g)
	d.shells.Configure(g.config.Recording)
	d.enforcer.Adopt(g.config, g.access, g.clusters)
}

// open opens the listeners that were not taken over. Their addresses may overlap with those of
// the old listeners that are about to be retired.
func (g *generation) open(ctx context.Context, old *generation) error {
	replaced := slices.DeleteFunc(slices.Clone(old.listeners), func(l *frontend.Listener) bool { return slices.Contains(g.listeners, l) })
	for _, l := range g.fresh.listeners {
		if err := l.Open(ctx, replaced...); err != nil {
			return err
		}
	}
	return nil
}

// The reasons for which a reload ends requests.
var (
	errRemoved           = &flight.EndedError{Reason: flight.CloseRemoved, Message: "the listener was removed from the configuration, or identifies its clients now"}
	errServerLeft        = &flight.EndedError{Reason: flight.CloseDrain, Message: "the API server was removed from the configuration", Moves: true}
	errServerRemoved     = &flight.EndedError{Reason: flight.CloseReload, Message: "the API server was removed from the configuration"}
	errConnectionChanged = &flight.EndedError{Reason: flight.CloseReload, Message: "a reload changed how the cluster is reached", Moves: true}
	errClusterRemoved    = &flight.EndedError{Reason: flight.CloseReload, Message: "the cluster was removed from the configuration, or is another one now"}
)

// Retirement is repeated after a panic, so that no cluster or credential stays open.
var (
	retiringCluster    = guard.At("retired cluster")
	retiringCredential = guard.At("retired credential")
)

// retire ends what the next generation has not taken over.
func (d *Daemon) retire(old, next *generation) {
	for _, l := range old.listeners {
		if !slices.Contains(next.listeners, l) {
			l.Retire(d.background, &d.work, next.config.Grace)
		}
	}
	for _, c := range old.clusters {
		if !slices.Contains(next.clusters, c) {
			why := errClusterRemoved
			if successor := next.cluster(c.Config().Name); successor != nil && cluster.Same(successor, c) {
				why = errConnectionChanged
			}
			retiringCluster.Loop(d.background, &d.work, func() { d.retireCluster(c, why, next.config.Grace) })
		}
	}
	for _, c := range old.credentials {
		if next.credentials[c.config.Name] == c {
			continue
		}
		retiringCredential.Loop(d.background, &d.work, func() {
			c.close()
			if d.current.Load().credential(c.config.Name) == nil {
				d.metrics.CredentialExpiry(c.config.Name, time.Time{}) // no alert about a credential that is gone
			}
		})
	}
	if old.audit != next.audit {
		observe.LogChange(old.audit, next.config.Audit.File)
		_ = old.audit.Close() // earlier requests write to the new one
	}
}

// retireCluster lets the requests of a cluster that was replaced or removed finish: watches
// end, so that their clients begin again, or go on in the new way; the rest gets the grace
// time.
func (d *Daemon) retireCluster(c *cluster.Cluster, why *flight.EndedError, grace time.Duration) {
	ctx, cancel := context.WithTimeout(d.background, grace)
	defer cancel()
	name, all := c.Config().Name, flight.To(c.Route())
	poll(ctx, 200*time.Millisecond, func() bool {
		d.registry.End(ctx, all, flight.Drain(why)) // again: a watch may begin late
		return !d.registry.Uses(c.Route())
	})
	// What is still open leads to a cluster that is no longer configured.
	c.Route().Retire(why)
	d.registry.End(d.background, all, flight.Refuse(why))
	c.Close()
	if d.current.Load().cluster(name) == nil {
		d.metrics.SetUpstreams(name, nil)
	}
}

// retireServer ends the requests at an API server that a reload has removed, as far as
// they do not end by themselves: watches and followed logs now, the rest after the grace
// time. ctx ends if the server is configured again.
func (d *Daemon) retireServer(ctx context.Context, at flight.Match) {
	grace, cancel := context.WithTimeout(ctx, d.current.Load().config.Grace)
	defer cancel()
	poll(grace, time.Second, func() bool {
		d.registry.End(grace, at, flight.Drain(errServerLeft))
		return false // a watch may begin late: its request was sent before the reload
	})
	if ctx.Err() == nil {
		d.registry.End(ctx, at, flight.Refuse(errServerRemoved))
	}
}

// noteReload records how an attempt ended, and logs it.
func (d *Daemon) noteReload(hash string, err error) {
	now := time.Now()
	state := *d.reloads.Load()
	state.at, state.err = now, err
	if err == nil {
		state.hash, state.loaded = hash, now
	}
	d.reloads.Store(&state)
	d.metrics.Reload(err == nil, now)
	wiring{d}.advertise()
	d.peers.Describe()
	file := zap.String("file", d.options.ConfigFile)
	if err != nil {
		d.events.Add(admin.Event{Kind: admin.EventReload, Text: "configuration reload rejected: " + err.Error()})
		d.log.Error("configuration reload rejected; keeping the previous configuration", file, zap.Error(err))
		return
	}
	d.events.Add(admin.Event{Kind: admin.EventReload, Text: "configuration reloaded"})
	d.log.Info("configuration reloaded", file)
}

func (d *Daemon) setLogLevel(level string) error {
	parsed, err := zapcore.ParseLevel(level)
	if err != nil {
		return err
	}
	if d.options.Level != nil {
		d.options.Level.SetLevel(parsed)
	}
	return nil
}

// hashFile is the SHA-256 of a file in hex; "" if it cannot be read.
func hashFile(path string) string {
	if path == "" {
		return ""
	}
	raw, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(raw)
	return hex.EncodeToString(sum[:])
}
