package accessrecord

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/os/operator"
)

const (
	// pollInterval is how often the recorder looks for a new log file, expired revocations and new certificates.
	pollInterval = time.Second
	// syncTimeout is how long [Recorder.Sync] waits, as for the event of an operator's command.
	syncTimeout = time.Second
)

// Run writes what is queued. When ctx ends, it does so once more and returns.
func (r *Recorder) Run(ctx context.Context) {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		select {
		case done := <-r.syncs:
			r.flush()
			close(done)
		case <-r.wake:
			r.flush()
		case <-tick.C:
			r.flush()
		case <-ctx.Done():
			r.flush()
			r.started.Store(false)
			return
		}
	}
}

// Sync waits until the log is up to date, or writing has failed. It gives up on a disk that hangs.
func (r *Recorder) Sync() {
	if r == nil || !r.started.Load() {
		return
	}
	timeout := time.After(syncTimeout)
	done := make(chan struct{})
	select {
	case r.syncs <- done:
	case <-timeout:
		return
	}
	select {
	case <-done:
	case <-timeout:
	}
}

// Wake makes the recorder look for a new log file, or try a failed one again.
func (r *Recorder) Wake() {
	if r != nil {
		r.wake.Send()
	}
}

func (r *Recorder) flush() {
	w := &r.writer
	for {
		file := fileOf(w.Log())
		if file.log.Healthy() != nil { // the log's gap event finds out when it works again
			return
		}
		s, found := r.oldest(file != w.file)
		if !found {
			w.auditCredentials(file.log)
			return
		}
		if err := w.write(file, s); err == nil {
			r.dropOldest()
		} else if w.Log() == file.log { // otherwise a reload has closed the log, and the next one may work
			return
		}
	}
}

// logFile identifies a file of an audit log.
type logFile struct {
	log    *audit.Log
	number uint64
}

func fileOf(log *audit.Log) logFile { return logFile{log, log.FileNumber()} }

// writer knows what the log has.
type writer struct {
	Options
	file logFile // has the last record
	last state
	// configured and decided are the items of last.
	configured, decided []item
	credentials         credentials
}

// write writes a record unless the file has the same one already.
func (w *writer) write(file logFile, s state) error {
	if file.log == nil {
		*w = writer{Options: w.Options, file: file, last: s}
		return nil
	}
	e := newEncoder()
	configured := w.configured
	if configured == nil || s.configuration != w.last.configuration || !s.trust.equal(w.last.trust) {
		configured = e.configurationItems(s.configuration, s.trust)
	}
	decided := e.decisionItems(s.access, s.decisions, s.at)
	r := record{cause: s.cause, at: s.at, by: s.by, skipped: s.skipped}
	reconfigured := w.configured == nil || !sameItems(configured, w.configured)
	redecided := !sameItems(decided, w.decided)
	if !reconfigured && !redecided { // whoever has caused this state has granted nothing
		r.cause = causeNewFile
		r.by = operator.Identity{}
	}
	switch {
	case reconfigured || file != w.file:
		r.scope = scopeAll
		r.items = slices.Concat(e.editItems(s.configuration.Edits), configured, decided)
	case redecided:
		r.scope = scopeDecisions
		r.items = decided
	}
	if r.scope != "" {
		if err := r.write(file.log); err != nil {
			return err
		}
	}
	if s.configuration != w.last.configuration || w.configured == nil {
		w.auditTokens(s)
	}
	w.file = file
	w.last = s
	w.configured = configured
	w.decided = decided
	return nil
}

func sameItems(a, b []item) bool {
	return slices.EqualFunc(a, b, func(a, b item) bool { return bytes.Equal(a, b) })
}
