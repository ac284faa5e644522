package process

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	sdnotify "github.com/kuberelay/kuberelay/cli/internal/sdnotify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// ServiceManager notifies systemd of the process's state, if systemd has started it.
// Failing to notify is not fatal.
type ServiceManager struct {
	To           *sdnotify.Manager // nil: there is none
	Log          *zap.Logger
	stop         context.CancelFunc // ends the repeated notifications
	restoreAbort func()             // undoes abortQuietly; nil unless that is in effect
}

var (
	serviceManagerGuard = guard.At("service manager")
	listenerCheckGuard  = guard.At("listener check")
)

// ready reports that all listeners are bound, and from then on the daemon's health.
func (m *ServiceManager) ready(d *daemon.Daemon) {
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	m.Failed(m.To.Ready())
	p := liveness{d}
	serviceManagerGuard.GoLoop(ctx, func() {
		m.To.Run(ctx, sdnotify.Watch{Status: p.summary, Awake: d.Awake, Check: p.check, Failed: m.hangs})
	})
}

// reload notifies systemd before and after a reload by signal. kuberelay reload, as in the unit's
// ExecReload=, needs no notification, because that command waits for the result.
func (m *ServiceManager) reload(reload func()) {
	m.Failed(m.To.Reloading())
	reload()
	m.Failed(m.To.Ready())
}

// stopping reports that the process stops within the grace period.
func (m *ServiceManager) stopping(grace time.Duration) {
	if m.stop != nil {
		m.stop()
	}
	m.Failed(m.To.Stopping(grace))
	m.Failed(m.To.Status(fmt.Sprintf("Stopping: requests in flight have %v to end", grace)))
}

// Died reports why the process failed, for systemctl status.
func (m *ServiceManager) Died(err error) {
	if _, ok := errors.AsType[command.InterruptedError](err); err != nil && !ok {
		m.Failed(m.To.Status(command.ErrorText(message.SplitErrors(err)[0])))
	}
}

// Failed logs that a notification has failed, unless err is nil.
func (m *ServiceManager) Failed(err error) {
	if err != nil {
		m.Log.Warn("cannot notify systemd", zap.Error(err))
	}
}

// hangs logs when the watchdog's check begins to fail, and when it passes again. It logs
// all stacks once, unless the daemon has logged them already for a stalled part.
func (m *ServiceManager) hangs(err error) {
	if m.restoreAbort != nil {
		m.restoreAbort()
		m.restoreAbort = nil
	}
	if err == nil {
		m.Log.Info("kuberelay no longer hangs: its listeners respond again")
		return
	}
	fields := []zap.Field{zap.Error(err)}
	if _, ok := errors.AsType[*stalledError](err); !ok {
		fields = append(fields, zap.String("goroutines", stall.Stacks(maxStackBytes)))
	}
	m.Log.Error("kuberelay hangs: systemd will kill and restart this process unless it recovers first", fields...)
	m.restoreAbort = abortQuietly()
}

// stalledError says that a part of the daemon is stuck.
type stalledError struct{ error }

// liveness checks whether the daemon is alive: whether its parts make progress and its data
// path responds. The state of clusters does not count, since a restart cannot repair it.
type liveness struct {
	daemon interface {
		Moving() error
		Status() admin.Status
		Addr(listener string) net.Addr
	}
}

// summary returns the one-line status that systemctl status shows.
func (p liveness) summary() string {
	if err := p.daemon.Moving(); err != nil {
		return "Stalled: " + err.Error()
	}
	s := p.daemon.Status()
	ready, all, noun := diagnosis.CountServers(s.Clusters)
	text := fmt.Sprintf("%d/%d %ss ready", ready, all, noun)
	if len(s.Clusters) > 1 {
		text += fmt.Sprintf(" in %d clusters", len(s.Clusters))
	}
	alive := 0
	peers := 0
	for _, peer := range s.Peers {
		switch {
		case peer.Self:
			continue
		case peer.State == admin.PeerAlive:
			alive++
		}
		peers++
	}
	if peers > 0 {
		text += fmt.Sprintf(", %d/%d peers", alive, peers)
	}
	if s.Config != nil && s.Config.LastReload != nil && !s.Config.LastReload.OK {
		text += "; the last reload was refused, see kuberelay status"
	}
	return text
}

// check fails while a part of the daemon is stuck. Otherwise it sends a request to each
// listener until one responds. One is enough: a listener at its connection limit does
// not respond, but is not dead. It sends none if there are only passthrough and connect listeners,
// because their responses depend on allowedCIDRs and on the API servers.
func (p liveness) check(ctx context.Context) error {
	if err := p.daemon.Moving(); err != nil {
		return &stalledError{err}
	}
	listeners := p.daemon.Status().Listeners
	respondsItself := func(l admin.ListenerStatus) bool { return !config.Mode(l.Mode).Passes() }
	if !slices.ContainsFunc(listeners, respondsItself) {
		return nil
	}
	results := make(chan error, len(listeners))
	for _, l := range listeners {
		address := p.daemon.Addr(l.Name)
		if address == nil { // a reload has just removed it
			results <- fmt.Errorf("listener %s is gone", l.Name)
			continue
		}
		err := guard.ErrPanicked
		listenerCheckGuard.Go(func() { err = sdnotify.Answers(ctx, address) }, func() { results <- err })
	}
	var errs []error
	for range listeners {
		err := <-results
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
