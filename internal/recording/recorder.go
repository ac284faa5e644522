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

// Recorder knows a daemon's shells, and records those that must be. It is safe for concurrent use.
type Recorder struct {
	// Host is this host's name, as in its audit events. Set it before the first shell.
	Host string

	started  started
	log      *zap.Logger
	settings atomic.Pointer[settings]
	audit    func(Notice)
	// Shells that begin or end may wait long for their directory, and must not hold up the others.
	disk, diskForIndex disk
	failing            bool // as the log was last told; only [Recorder.maintain] uses it
	counts             counts
	wake               chan struct{} // capacity 1: there are new settings
	watchFiles         sync.Once     // from the first directory on

	mu          sync.Mutex // guards what follows; never held while the disk is used
	shells      map[string]*Shell
	directories map[*directory]int // that of the settings, and earlier ones; with their number of shells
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

// Configure puts a configuration into force. Running shells keep their files, and whether their
// input is recorded and their file encrypted. Configure does not wait for the disk.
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
	// Notice is a line that the client sees before the first output, if the shell is recorded and has a terminal.
	Notice string
	// End ends the request, with a [*flight.EndedError].
	End context.CancelCauseFunc
}

// Begin admits a shell, which the caller then has to close. The error is a [*RefusedError].
func (r *Recorder) Begin(request Request) (*Shell, error) {
	s, whole := &Shell{recorder: r, started: time.Now(), webSocket: request.WebSocket, request: request.HTTP.Context(), end: request.End}, request.Session
	whole.Started, whole.Host = s.started.UTC(), r.Host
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
			s.directory, s.file = nil, nil
			s.session.Recorded, s.session.Input, s.session.Encrypted, s.session.Failure = false, false, false, inBrief(err)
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
	whole.Input, whole.Encrypted = with.Input, with.recipients != nil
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

// Running returns the shells that run, recorded or not, the oldest first.
func (r *Recorder) Running() []Session {
	var sessions []Session
	for _, s := range r.all() {
		session := s.session
		if failure := s.failure.Load(); failure != nil {
			session.Failure = inBrief(*failure)
		}
		sessions = append(sessions, session)
	}
	slices.SortFunc(sessions, byStart)
	return sessions
}

// End ends a shell for an operator's reason, which its client reads. It is false if none of that ID runs.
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

// RevokedBy calls revoke, and returns the running shells that a revocation has ended meanwhile, the
// oldest first.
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

// State is how the directory for recordings is doing.
type State struct {
	Directory       string // "": there is none
	Bytes, MaxBytes int64  // of all recordings
	ProtectedBytes  int64  // of those that are running or younger than minAge
	FreeBytes       int64  // of the file system; below 0: not known
	Blocks          bool   // a shell that cannot be recorded is refused
	Err             error  // why none can be; nil: all is well
}

// State does not wait for the disk.
func (r *Recorder) State() State {
	s := r.settings.Load()
	d := s.directory
	if d == nil {
		return State{}
	}
	return State{Directory: d.path, Bytes: d.total.Load(), MaxBytes: s.MaxTotalBytes, ProtectedBytes: d.protected.Load(), FreeBytes: d.free.Load(), Blocks: s.blocks(), Err: d.err()}
}
