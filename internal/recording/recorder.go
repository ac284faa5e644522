package recording

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Recorder tracks a daemon's exec sessions, and records those that require it. It is safe for concurrent use.
type Recorder struct {
	// Host is this host's name, as in its audit events. Set it before the first session.
	Host string

	started  started
	log      *zap.Logger
	settings atomic.Pointer[settings]
	audit    func(Notice)
	// Sessions that begin or end use the write slots of diskForIndex. They may wait long for their
	// directory, and must not hold up running sessions.
	disk, diskForIndex disk
	failing            bool // the state that was last logged; only [Recorder.maintain] uses it
	counts             counts
	wake               chan struct{} // capacity 1: there are new settings
	watchFiles         sync.Once     // calls startWatching when the first directory is configured

	mu          sync.Mutex // guards what follows; never held while the disk is used
	shells      map[string]*Shell
	directories map[*directory]int // the number of sessions in the current directory and in earlier ones
}

// New returns a recorder without a directory. [Recorder.Run] does its background work.
func New(log *zap.Logger, audit func(Notice)) *Recorder {
	r := &Recorder{
		log: log, audit: audit, disk: newDisk(), diskForIndex: newDisk(), wake: make(chan struct{}, 1),
		shells: make(map[string]*Shell), directories: make(map[*directory]int),
	}
	r.settings.Store(newSettings(Config{}))
	return r
}

// Configure applies a configuration without waiting for the disk. Running sessions keep their files, and their
// settings for input recording and encryption.
func (r *Recorder) Configure(c Config) {
	s := newSettings(c)
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.Directory != "" {
		s.directory = newDirectory(filepath.Clean(c.Directory), &r.counts)
		for known := range r.directories {
			if known.path == s.directory.path {
				s.directory = known
			}
		}
		r.directories[s.directory] += 0
		s.directory.config.Store(&s.Config)
	}
	r.settings.Store(s)
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Request is an exec or attach that is about to be sent.
type Request struct {
	// Session says who does what, and whether that is recorded.
	Session
	WebSocket bool // or SPDY
	HTTP      *http.Request
	// Notice is a line that the client sees before the first output, if the session is recorded and has a
	// terminal.
	Notice string
	// End ends the request, with a [*flight.EndedError].
	End context.CancelCauseFunc
}

// Begin registers an exec session, which the caller then has to close. The error is a [*RefusedError].
func (r *Recorder) Begin(request Request) (*Shell, error) {
	s := &Shell{
		recorder: r, started: time.Now(), webSocket: request.WebSocket, request: request.HTTP.Context(), end: request.End,
	}
	whole := request.Session // not shortened, unlike s.session
	whole.Started = s.started.UTC()
	whole.Host = r.Host
	if whole.Subresource == "attach" {
		r.started.describe(&whole)
	}
	if whole.TTY && request.Notice != "" {
		s.notice = request.Notice + "\r\n"
	}
	s.session = whole.shortened()
	if whole.Recorded {
		if err := r.beginRecording(s, whole, request.HTTP); err != nil {
			s.stop(err)
			r.forget(s)
			if errors.Is(err, errBody) || r.settings.Load().blocks() {
				r.counts.results[refused].Add(1)
				return nil, &RefusedError{err}
			}
			r.counts.results[failed].Add(1)
			s.directory = nil
			s.file = nil
			s.session.Recorded = false
			s.session.Input = false
			s.session.Encrypted = false
			s.session.Failure = clientReason(err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.shells[whole.ID] = s
	return s, nil
}

func (r *Recorder) beginRecording(s *Shell, whole Session, sent *http.Request) error {
	r.mu.Lock()
	with := r.settings.Load()
	if s.directory = with.directory; s.directory != nil {
		r.directories[s.directory]++
	}
	r.mu.Unlock()
	if with.invalid != nil {
		return with.invalid
	}
	if err := checkRequest(s.webSocket, sent); err != nil {
		return err
	}
	whole.Input = with.Input
	whole.Encrypted = with.recipients != nil
	s.session = whole.shortened()
	err := s.create(whole, with)
	if err != nil && !errors.Is(err, errSessionLimit) {
		return s.directory.note(err)
	}
	return err
}

func (r *Recorder) forget(s *Shell) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.shells, s.session.ID)
	if s.directory != nil {
		r.directories[s.directory]--
	}
}

func (r *Recorder) all() []*Shell {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Values(r.shells))
}

// Running returns the running sessions, recorded or not, the oldest first.
func (r *Recorder) Running() []Session {
	var sessions []Session
	for _, s := range r.all() {
		session := s.session
		if failure := s.failure.Load(); failure != nil {
			session.Failure = clientReason(*failure)
		}
		sessions = append(sessions, session)
	}
	slices.SortFunc(sessions, byStart)
	return sessions
}

// End terminates a session, and shows the operator's reason to its client. It reports false if no session with
// that ID is running.
func (r *Recorder) End(id, reason string) (Session, bool) {
	r.mu.Lock()
	s := r.shells[id]
	r.mu.Unlock()
	if s == nil {
		return Session{}, false
	}
	s.end(&flight.EndedError{Reason: flight.CloseOperator, Message: "by order of an operator: " + reason})
	return s.session, true
}

// RevokedBy calls revoke, and returns the running sessions that a revocation has ended meanwhile, the oldest
// first.
func (r *Recorder) RevokedBy(revoke func()) (ended []Session) {
	running := slices.DeleteFunc(r.all(), func(s *Shell) bool { return s.request.Err() != nil })
	revoke()
	for _, s := range running {
		if why := flight.Ended(s.request); why != nil && why.Reason == flight.CloseRevoked {
			ended = append(ended, s.session)
		}
	}
	slices.SortFunc(ended, byStart)
	return ended
}

// State is the status of the directory for recordings.
type State struct {
	Directory       string // empty if none is configured
	Bytes, MaxBytes int64  // the size of all recordings, and its limit
	ProtectedBytes  int64  // the size of the recordings that are running or younger than minAge
	FreeBytes       int64  // free space on the file system; negative if unknown
	Blocks          bool   // a session that cannot be recorded is refused
	Err             error  // why no session can be recorded; nil if recording works
}

// State returns the directory's last known status, without waiting for the disk.
func (r *Recorder) State() State {
	s := r.settings.Load()
	d := s.directory
	if d == nil {
		return State{}
	}
	return State{
		Directory: d.path, Bytes: d.total.Load(), MaxBytes: s.MaxTotalBytes, ProtectedBytes: d.protected.Load(),
		FreeBytes: d.free.Load(), Blocks: s.blocks(), Err: d.err(),
	}
}
