// Package accessrecord writes to the audit log who has which access, and which credentials were issued. ADR 0055
// describes the format.
//
// Changes are only queued, so that neither a decision nor a request waits for the log. They stay queued while the
// log fails.
package accessrecord

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Cause says why a record was written.
type Cause string

// The causes.
const (
	causeStart    Cause = "start"
	causeReload   Cause = "reload"
	causeNewFile  Cause = "new-file"
	causeTrust    Cause = "client-ca"
	causeDecision Cause = "decision"
	causeExpiry   Cause = "expiry"
)

// maxQueued bounds the states that wait for the log, each of which may keep a configuration in memory.
const maxQueued = 32

// state has all that decides who is served from a time on. Nothing that it refers to is modified.
type state struct {
	configuration *Configuration
	trust         Trust
	access        *accesscontrol.Access
	decisions     decision.State

	cause   Cause
	at      time.Time
	by      operator.Identity
	skipped int // how many states before this one did not fit into the queue
}

// Options are the dependencies of a [Recorder].
type Options struct {
	// Log returns the audit log in use, which may be nil.
	Log func() *audit.Log
	// Directory is that of the configuration file, which has the record of certificates.
	Directory string
	// AuditedFile tells the next start which configuration and which credentials have been audited. It may be empty.
	AuditedFile string
}

// Recorder keeps the audit log's record of access current. It is safe for concurrent use. A nil Recorder records
// nothing.
type Recorder struct {
	started atomic.Bool
	wake    wake.Signal
	syncs   chan chan struct{} // see [Recorder.Sync]
	writer  writer             // only [Recorder.Run] uses it

	mu     sync.Mutex     // guards what follows
	next   *Configuration // see [Recorder.Expect]
	nextBy operator.Identity
	latest state
	queue  []state
}

// New returns a recorder, which queues nothing before [Recorder.Start].
func New(o Options) *Recorder {
	return &Recorder{wake: wake.NewSignal(), syncs: make(chan chan struct{}), writer: writer{Options: o}}
}

// Expect announces a configuration that is about to take effect, and who has asked for that.
func (r *Recorder) Expect(c *Configuration, by operator.Identity) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next = c
	r.nextBy = by
}

// Published notes that access rules have taken effect. adopted is true for the first ones of the configuration that was
// passed to [Recorder.Expect]. by is who has made a decision.
func (r *Recorder) Published(a *accesscontrol.Access, s decision.State, adopted bool, by operator.Identity) {
	r.change(func(next *state) bool {
		next.access = a
		next.decisions = s
		next.cause = causeDecision
		next.by = by
		if adopted {
			next.configuration = r.next
			next.cause = causeReload
			next.by = r.nextBy
		}
		return true
	})
}

// Trusts notes the listeners' client CAs, if they have changed.
func (r *Recorder) Trusts(t Trust, by operator.Identity) {
	r.change(func(next *state) bool {
		next.trust = t
		next.cause = causeTrust
		next.by = by
		return !t.equal(r.latest.trust)
	})
}

// Start queues the first record.
func (r *Recorder) Start() {
	r.change(func(next *state) bool {
		r.started.Store(true)
		next.cause = causeStart
		next.by = r.nextBy
		return true
	})
}

// change queues a state if edit, which is called under r.mu, returns true.
func (r *Recorder) change(edit func(next *state) bool) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	r.noteExpiries(now)
	next := r.latest
	next.at = now
	if edit(&next) {
		r.enqueue(next)
	}
}

// noteExpiries queues a state for each revocation that has expired since the latest one. The enforcer publishes
// nothing for that. The caller holds r.mu.
func (r *Recorder) noteExpiries(now time.Time) {
	var ends []time.Time
	for _, revoked := range r.latest.decisions.Revoked {
		if revoked.Until.After(r.latest.at) && !revoked.Until.After(now) {
			ends = append(ends, revoked.Until)
		}
	}
	slices.SortFunc(ends, time.Time.Compare)
	for _, end := range ends {
		next := r.latest
		next.cause = causeExpiry
		next.at = end
		next.by = operator.Identity{}
		r.enqueue(next)
	}
}

// enqueue makes a state the latest one. The caller holds r.mu.
func (r *Recorder) enqueue(s state) {
	// Readers sort records by their times, which have microseconds, so each is rounded up and is later than the last.
	s.at = s.at.Add(time.Microsecond - 1).Truncate(time.Microsecond)
	if !s.at.After(r.latest.at) {
		s.at = r.latest.at.Add(time.Microsecond)
	}
	r.latest = s
	if !r.started.Load() {
		return
	}
	if last := len(r.queue) - 1; last >= maxQueued {
		s.skipped = r.queue[last].skipped + 1
		s.by = operator.Identity{} // it also has the changes of others
		r.queue = r.queue[:last]
	}
	r.queue = append(r.queue, s)
	r.wake.Send()
}

// oldest returns the next state to write. If none is queued and the log's file lacks a record, it repeats the latest.
func (r *Recorder) oldest(newFile bool) (s state, found bool) {
	r.change(func(next *state) bool {
		next.cause = causeNewFile
		next.by = operator.Identity{}
		return newFile && len(r.queue) == 0
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) == 0 {
		return s, false
	}
	return r.queue[0], true
}

func (r *Recorder) dropOldest() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.queue = slices.Delete(r.queue, 0, 1)
}
