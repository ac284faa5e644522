package daemon

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/access/accessrecord"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/os/filestate"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/internal/reload/nextstart"
)

// files checks the files and sockets that a daemon relies on, and recreates those that the daemon owns.
// Other programs may delete, replace or rotate them at any time.
type files struct {
	*base
	recorder  *accessrecord.Recorder
	decisions *decisions
	relay     *relay.Relay
	operators *operators
	contexts  *keptContexts

	keeper    filestate.Keeper
	nextStart nextstart.Checker
}

func newFiles(b *base, a *accessrecord.Recorder, d *decisions, r *relay.Relay, o *operators, c *keptContexts) *files {
	f := &files{base: b, recorder: a, decisions: d, relay: r, operators: o, contexts: c}
	f.keeper.Log = b.log
	f.keeper.Event = func(text string) { b.event(admin.EventFile, text) }
	return f
}

const auditFile = "audit log"

// watch checks each of the files in use once a second, until ctx ends.
func (f *files) watch(ctx context.Context) {
	for {
		f.keeper.Round(f.inUse(ctx))
		if !f.pause(ctx) {
			return
		}
	}
}

// pause waits until the next round is due. It returns false if ctx has ended.
func (f *files) pause(ctx context.Context) bool {
	next := time.After(filePoll)
	awake := (<-chan struct{})(nil)
	if rest := f.life.rest; rest.Closed() {
		next = nil
		awake = rest.Opened()
		// Keep checking a Unix socket in idle mode: if it is deleted, no request can arrive to wake the daemon.
		if strings.HasPrefix(f.initial.Listeners[0].Address, "unix:") {
			next = time.After(time.Minute)
		}
	}
	select {
	case <-ctx.Done():
	case <-next:
	case <-awake:
	}
	return ctx.Err() == nil
}

// inUse lists the files of the configuration in force.
func (f *files) inUse(ctx context.Context) (all []filestate.Kept) {
	g := f.current.Load()
	if g.audit != nil {
		all = append(all, filestate.Kept{What: auditFile, Path: g.config.Audit.File, Keep: func() (bool, error) {
			restored, err := g.audit.Keep()
			f.recorder.Wake()
			if err != nil && g.audit.Healthy() != nil {
				err = filestate.Logged{Err: err}
			}
			return restored, err
		}})
	}
	if path := f.initial.StateFile; path != "" {
		all = append(all, filestate.Kept{What: "state file", Path: path, Keep: func() (bool, error) {
			return f.decisions.keepStateFile(ctx)
		}})
		if err := decision.Loss(path); err != nil {
			all = append(all, filestate.Kept{What: lostState, Path: path, Keep: func() (bool, error) { return false, err }})
		}
	}
	if c := f.operators.control; c != nil {
		all = append(all, filestate.Kept{What: "control socket", Path: c.path, Keep: func() (bool, error) {
			return listen.Keep(ctx, c.socket, controlMode)
		}})
	}
	for _, l := range g.listeners {
		all = append(all, l.Files(ctx)...)
	}
	return slices.Concat(all, f.contexts.files(), f.relay.Files(), f.nextStart.Check(g.config, f.options.ConfigFile))
}

// all returns the status of each file. Like failing and brokenSockets, it never blocks.
func (f *files) all() (all []admin.FileStatus) {
	for _, r := range f.keeper.Reports() {
		s := admin.FileStatus{What: r.What, Path: r.Path, Restored: r.Restored}
		if r.Err != nil {
			s.Error = r.Err.Error()
		}
		all = append(all, s)
	}
	return all
}

// failing returns the files that cannot be used. It omits problems that the status reports elsewhere: a
// lost state file, and an audit log whose own status has an error.
func (f *files) failing(log *admin.AuditStatus) []admin.FileStatus {
	return slices.DeleteFunc(f.all(), func(s admin.FileStatus) bool {
		inAuditStatus := s.What == auditFile && log != nil && log.Error != ""
		reportedElsewhere := s.What == lostState || inAuditStatus
		return s.Error == "" || reportedElsewhere
	})
}

// brokenSockets returns the Unix sockets of listeners at which requests cannot arrive.
func (f *files) brokenSockets() (broken []filestate.Report) {
	for _, r := range f.keeper.Reports() {
		if r.What == frontend.Socket && r.Err != nil {
			broken = append(broken, r)
		}
	}
	return broken
}
