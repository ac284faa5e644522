package cli

import (
	"context"
	"errors"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/logging"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// program is a daemon and the process around it.
type program struct {
	config  *config.Configuration
	options daemon.Options
	log     *zap.Logger
	// served is called once all listeners are bound.
	served func(*daemon.Daemon) error
	// manager is notified of the process's state.
	manager serviceManager
	// reloads makes SIGHUP reload the configuration instead of stopping the process.
	reloads bool
	// releaseReloads is the result of [holdReloads]. It is required if reloads is true.
	releaseReloads func() (arrived bool)

	daemon atomic.Pointer[daemon.Daemon] // nil until run has built it
}

// grace returns the grace period, which a reload may have changed. It never blocks.
func (p *program) grace() time.Duration {
	if d := p.daemon.Load(); d != nil {
		return d.GracePeriod()
	}
	return p.config.Grace
}

// openLog makes the log of a command that runs a daemon, and writes the warnings to it. Libraries
// write there, too, until restore is called.
func openLog(
	s streams, cfg *config.Configuration, warnings []string,
) (_ *zap.Logger, _ *zap.AtomicLevel, restore func(), err error) {
	log, level, err := logging.New(s.err, cfg.Log.Level, cfg.Log.Format)
	if err != nil {
		return nil, nil, nil, err
	}
	restore, err = logging.CaptureLibraries(log)
	for _, text := range warnings {
		log.Warn(text)
	}
	return log, &level, restore, err
}

var (
	startGuard = guard.At("start")
	stopGuard  = guard.At("stop")
)

// run runs a daemon until a signal stops it or it fails. Requests that had to be cut at
// the end are not a failure.
func (p *program) run() error {
	defer runtime.KeepAlive(reserveHeap())
	caught, stop := notify(p.reloads)
	defer stop()
	over := make(chan struct{})
	defer close(over)
	end := exitWatchdog{
		grace: p.grace, log: p.log, exit: os.Exit, begun: make(chan struct{}),
		ends: func(s os.Signal) bool { return !p.reload(s) },
	}
	signals := end.relay(caught, over)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	d, err := daemon.New(p.config, p.options)
	if err != nil {
		return err
	}
	p.daemon.Store(d)
	started := make(chan struct{})
	err = guard.ErrPanicked // replaced unless Start panics
	startGuard.Go(func() { err = d.Start(ctx) }, func() { close(started) })
	if s := p.await(signals, started); s != nil {
		cancel()
		<-started
		p.log.Info("stopped by a signal before startup finished", zap.Stringer("signal", s))
		close(end.begun)
		return p.end(d, signals)
	}
	reloadIsDue := p.reloads && p.releaseReloads()
	if err == nil {
		err = p.served(d)
	}
	if err != nil {
		close(end.begun)
		cancel()
		return errors.Join(err, d.Stop(ctx))
	}
	p.manager.ready(d)
	reload := func() { _, _ = d.Reload(ctx) } // the daemon logs the error
	if reloadIsDue {
		p.manager.reload(reload)
	}
	for {
		select {
		case err = <-d.Failed():
		case s := <-signals:
			if p.reload(s) {
				p.manager.reload(reload)
				continue
			}
			p.log.Info("shutting down: requests in flight may finish; a second signal cuts them off",
				zap.Stringer("signal", s), zap.Duration("grace", p.grace()))
		}
		close(end.begun)
		return errors.Join(err, p.end(d, signals))
	}
}

// await returns nil when startup has finished, or a stop signal that arrives before that.
func (p *program) await(signals <-chan os.Signal, started <-chan struct{}) os.Signal {
	for {
		select {
		case <-started:
			return nil
		case s := <-signals:
			if !p.reload(s) { // releaseReloads reports a reload
				return s
			}
		}
	}
}

// end stops the daemon within the grace period, or returns at the next signal.
func (p *program) end(d *daemon.Daemon, signals <-chan os.Signal) error {
	period := p.grace()
	p.manager.stopping(period)
	grace, cancel := context.WithTimeout(context.Background(), period)
	defer cancel()
	stopped := make(chan error, 1)
	err := guard.ErrPanicked
	stopGuard.Go(func() { err = d.Stop(grace) }, func() { stopped <- err })
	for {
		select {
		case err := <-stopped:
			if err != nil {
				p.log.Warn("the grace period ended while requests were in flight", zap.Error(err))
			}
			return nil
		case s := <-signals:
			if !p.reload(s) {
				return interrupted{signal: s}
			}
		}
	}
}
