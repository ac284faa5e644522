package process

import (
	"context"
	"errors"
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/logging"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Program is a daemon and the process around it.
type Program struct {
	Config  *config.Configuration
	Options daemon.Options
	Log     *zap.Logger
	// Served is called once all listeners are bound.
	Served func(*daemon.Daemon) error
	// Manager is notified of the process's state.
	Manager ServiceManager
	// Reloads makes SIGHUP reload the configuration instead of stopping the process.
	Reloads bool
	// ReleaseReloads is the result of [HoldReloads]. It is required if Reloads is true.
	ReleaseReloads func() (arrived bool)

	daemon atomic.Pointer[daemon.Daemon] // nil until Run has built it
}

// grace returns the grace period, which a reload may have changed. It never blocks.
func (p *Program) grace() time.Duration {
	if d := p.daemon.Load(); d != nil {
		return d.GracePeriod()
	}
	return p.Config.Grace
}

// OpenLog makes the log of a command that runs a daemon, and writes the warnings to it. Libraries
// write there, too, until restore is called.
func OpenLog(
	s command.Streams, cfg *config.Configuration, warnings []string,
) (_ *zap.Logger, _ *zap.AtomicLevel, restore func(), err error) {
	log, level, err := logging.New(s.Err, cfg.Log.Level, cfg.Log.Format)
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

// Run runs a daemon until a signal stops it or it fails. Requests that had to be cut at
// the end are not a failure.
func (p *Program) Run() error {
	defer runtime.KeepAlive(reserveHeap())
	caught, stop := command.Notify(p.Reloads)
	defer stop()
	over := make(chan struct{})
	defer close(over)
	end := exitWatchdog{
		grace: p.grace, log: p.Log, exit: os.Exit, begun: make(chan struct{}),
		ends: func(s os.Signal) bool { return !p.reload(s) },
	}
	signals := end.relay(caught, over)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	d, err := daemon.New(p.Config, p.Options)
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
		p.Log.Info("stopped by a signal before startup finished", zap.Stringer("signal", s))
		close(end.begun)
		return p.end(d, signals)
	}
	reloadIsDue := p.Reloads && p.ReleaseReloads()
	if err == nil {
		err = p.Served(d)
	}
	if err != nil {
		close(end.begun)
		cancel()
		return errors.Join(err, d.Stop(ctx))
	}
	p.Manager.ready(d)
	reload := func() { _, _ = d.Reload(ctx) } // the daemon logs the error
	if reloadIsDue {
		p.Manager.reload(reload)
	}
	for {
		select {
		case err = <-d.Failed():
		case s := <-signals:
			if p.reload(s) {
				p.Manager.reload(reload)
				continue
			}
			p.Log.Info("shutting down: requests in flight may finish; a second signal cuts them off",
				zap.Stringer("signal", s), zap.Duration("grace", p.grace()))
		}
		close(end.begun)
		return errors.Join(err, p.end(d, signals))
	}
}

// await returns nil when startup has finished, or a stop signal that arrives before that.
func (p *Program) await(signals <-chan os.Signal, started <-chan struct{}) os.Signal {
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
func (p *Program) end(d *daemon.Daemon, signals <-chan os.Signal) error {
	period := p.grace()
	p.Manager.stopping(period)
	grace, cancel := context.WithTimeout(context.Background(), period)
	defer cancel()
	stopped := make(chan error, 1)
	err := guard.ErrPanicked
	stopGuard.Go(func() { err = d.Stop(grace) }, func() { stopped <- err })
	for {
		select {
		case err := <-stopped:
			if err != nil {
				p.Log.Warn("the grace period ended while requests were in flight", zap.Error(err))
			}
			return nil
		case s := <-signals:
			if !p.reload(s) {
				return command.InterruptedError{Signal: s}
			}
		}
	}
}

// reload reports whether a signal reloads the configuration. Any other stops the program.
func (p *Program) reload(s os.Signal) bool { return p.Reloads && s == syscall.SIGHUP }
