package recording

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Shell is an exec or attach session. It exists from before the request is sent until [Shell.Close].
type Shell struct {
	recorder  *Recorder
	session   Session // does not change
	started   time.Time
	webSocket bool
	notice    string          // see [Request.Notice]; includes the line ending
	request   context.Context // tells why kuberelay has ended the session
	end       context.CancelCauseFunc

	// These are set only if the session is recorded. It keeps its directory and file across reloads.
	directory *directory
	file      *file
	failure   atomic.Pointer[error] // why recording has stopped; nil while it works
	closed    atomic.Bool           // set under mu

	mu   sync.Mutex // guards what follows, and the use of file; taken after a write slot
	cast cast
}

// create creates the recording and writes its header, which verifies that the session can be recorded.
func (s *Shell) create(whole Session, with *settings) (err error) {
	slot, err := s.recorder.diskForIndex.take()
	if err != nil {
		return err
	}
	defer s.recorder.diskForIndex.give(slot)
	if err := s.directory.begin(s.session); err != nil {
		return err
	}
	s.cast = cast{tty: whole.TTY, input: whole.Input}
	if s.file, err = createFile(filepath.Join(s.directory.path, whole.File()), with.recipients); err == nil {
		slot.lines = append(slot.lines, headerLine(&whole)...)
		err = s.write(slot, true)
	}
	if err != nil {
		s.discard()
	}
	return err
}

// discard removes the recording's file, and cancels its index entry.
func (s *Shell) discard() {
	session := s.session
	if s.file != nil {
		_ = s.file.close(&session) // the file is about to be removed
	}
	s.directory.cancel(session)
}

// Offer removes the sub-protocols and extensions that cannot be recorded from the upstream request's
// headers, so that the API server cannot choose them.
func (s *Shell) Offer(h http.Header) {
	if s.file == nil {
		return
	}
	delete(h, extensionsField)
	if known, unknown := offers(s.webSocket, h); len(unknown) > 0 {
		if s.webSocket { // WebSocket servers read only the header's first line
			known = []string{strings.Join(known, ", ")}
		}
		h[protocolField(s.webSocket)] = known
	}
}

// Switched reads the headers of the API server's 101 response. It returns the connection's tap, or nil if the
// session is not recorded. After an error, the caller must end the session.
func (s *Shell) Switched(h http.Header) (*Tap, error) {
	if s.file == nil {
		return nil, nil
	}
	p, err := chosenProtocol(s.webSocket, h)
	if err == nil {
		return &Tap{shell: s, protocol: p}, nil
	}
	s.stop(err)
	if s.recorder.settings.Load().blocks() {
		return nil, &RefusedError{err}
	}
	return nil, nil
}

// record writes the pieces to the recording. If it returns an error, they must not be forwarded.
func (s *Shell) record(pieces []piece) error {
	if failure := s.failure.Load(); failure != nil {
		s.keepStatus(pieces)
		return s.fail(*failure)
	}
	return s.fail(s.withDisk(func(e *events) error {
		for _, p := range pieces {
			if err := s.cast.add(e, p); err != nil {
				return err
			}
		}
		keystroke := s.session.TTY && isKeystroke(pieces)
		mayWait := len(e.lines) == 0 || s.session.Encrypted || keystroke
		return s.write(e, !mayWait)
	}))
}

// keepStatus keeps the exit status of a session whose recording has stopped. It does not wait for s.mu, which a write
// to a hanging disk may hold: until [Shell.Close], only the goroutine that writes to the client uses the status.
func (s *Shell) keepStatus(pieces []piece) {
	for _, p := range pieces {
		if p.channel == status {
			s.cast.addStatus(p.data)
		}
	}
}

// isKeystroke reports whether the data is one printable character, typed or echoed. Keystrokes may be buffered
// until the end of the line: a write for each would be a third of a session's cost.
func isKeystroke(pieces []piece) bool {
	return len(pieces) == 1 && len(pieces[0].data) == 1 && pieces[0].data[0] >= ' '
}

// withDisk calls do with an empty event buffer, while holding a write slot and s.mu. It does nothing if
// the session is closed.
func (s *Shell) withDisk(do func(*events) error) error {
	e, err := s.recorder.disk.take()
	if err != nil {
		return s.directory.note(err)
	}
	defer s.recorder.disk.give(e)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed.Load() {
		return nil
	}
	e.at = time.Since(s.started)
	return do(e)
}

var errSessionLimit = errors.New("its file has reached recording.maxSessionBytes")

// write appends events to the file, within the limits.
func (s *Shell) write(e *events, immediate bool) error {
	b, err := s.file.encode(e, immediate)
	if err != nil || len(b) == 0 {
		return err
	}
	limits := s.directory.config.Load()
	if s.file.size+int64(len(b)) > limits.MaxSessionBytes {
		return errSessionLimit
	}
	if err = s.directory.reserve(limits, int64(len(b))); err == nil {
		err = s.writeReserved(b)
	}
	if err != nil {
		return s.directory.note(err)
	}
	return nil
}

func (s *Shell) writeReserved(b []byte) error {
	expected := s.file.size + int64(len(b))
	err := s.file.write(b)
	if err != nil {
		s.directory.total.Add(s.file.size - expected)
	}
	return err
}

// check fails the recording if its file is gone, which ends the session.
func (s *Shell) check() {
	if s.failure.Load() == nil {
		_ = s.fail(s.file.checkPresent())
	}
}

// flush writes the buffered events.
func (s *Shell) flush() {
	if s.failure.Load() == nil {
		_ = s.fail(s.withDisk(func(e *events) error { return s.write(e, true) }))
	}
}

// stop ends the recording at its first failure.
func (s *Shell) stop(why error) {
	if s.failure.CompareAndSwap(nil, &why) {
		s.recorder.log.Warn("cannot record an exec session",
			zap.String("audit-id", s.session.ID), zap.String("client", s.session.Client), zap.Error(why))
	}
}

// fail ends the recording, and also the session unless it may continue unrecorded. It returns the reason why the
// session ends, or nil if it continues.
func (s *Shell) fail(why error) error {
	if why == nil || s.closed.Load() {
		return nil
	}
	s.stop(why)
	if !errors.As(why, new(*malformedError)) && !s.recorder.settings.Load().blocks() {
		return nil
	}
	ended := &flight.EndedError{Reason: flight.CloseRecording, Message: "it cannot be recorded: " + clientReason(why)}
	s.end(ended)
	return ended
}

// clientReason tells a client why its session cannot be recorded, without revealing the host's paths.
func clientReason(err error) string {
	for _, known := range []error{errGone, errLocked, errQuota, errRemoved} {
		if errors.Is(err, known) {
			return known.Error()
		}
	}
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return "kuberelay cannot write its file: " + path.Err.Error()
	}
	return err.Error()
}

// RefusedError refuses a session that cannot be recorded. Its message is for the client; the wrapped error is for
// the operator.
type RefusedError struct{ Err error }

func (e *RefusedError) Error() string {
	return "this exec session must be recorded, and cannot be: " + clientReason(e.Err)
}

func (e *RefusedError) Unwrap() error { return e.Err }

// Outcome is how an exec session's request has ended.
type Outcome struct {
	Refused bool // the session has certainly not run
	EndedBy flight.CloseReason
	Message string // why kuberelay has ended the session; empty if it has not
}

// Result is what the audit log records about an exec session.
type Result struct {
	Session
	// Chain is the session's end entry in the index, as NUMBER:SHA256. It is empty if the entry is not
	// written yet.
	Chain     string
	Directory string
}

// Close ends the recording. Call it after the tap's last use.
func (s *Shell) Close(o Outcome) Result {
	defer s.recorder.forget(s)
	r := Result{Session: s.session}
	if s.file == nil {
		return r
	}
	e := <-s.recorder.diskForIndex // no timeout: the client is gone, and the file must be closed
	defer s.recorder.diskForIndex.give(e)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed.Store(true)
	if o.Refused {
		s.discard()
		r.Recorded = false
		return r
	}
	e.at = time.Since(s.started)
	r.Ended = time.Now().UTC()
	r.EndedBy = string(o.EndedBy)
	result := complete
	if err := s.finish(e, &r.Session, o.Message); err != nil {
		r.Failure = clientReason(err)
		result = failed
		if errors.As(err, new(*malformedError)) {
			result = malformed
		}
	}
	s.recorder.counts.results[result].Add(1)
	r.Chain = s.directory.end(r.Session).String()
	r.Directory = s.directory.path
	return r
}

// disconnectMarkers are the markers for sessions that the client or the server has ended without an exit status.
var disconnectMarkers = map[string]string{
	string(flight.CloseClient):   "the client has closed the connection",
	string(flight.CloseUpstream): "the API server has closed the connection without an exit status",
}

// finish writes the last events, whatever the limits, and closes the file. It returns the
// recording's first failure.
func (s *Shell) finish(e *events, session *Session, message string) (failure error) {
	if first := s.failure.Load(); first != nil {
		failure = *first
		e.add(codeMarker, fmt.Appendf(nil, "the recording is incomplete: %s", clientReason(failure)))
	} else {
		failure = s.file.checkPresent()
		if message != "" {
			e.add(codeMarker, []byte("kuberelay has ended the shell: "+message))
		}
	}
	s.cast.finish(e, session)
	if marker, disconnected := disconnectMarkers[session.EndedBy]; disconnected && len(s.cast.status) > 0 {
		session.EndedBy = EndedByExit
	} else if disconnected {
		e.add(codeMarker, []byte(marker))
	}
	b, err := s.file.encode(e, true)
	if err == nil {
		s.directory.total.Add(int64(len(b)))
		err = s.writeReserved(b)
	}
	for _, err := range []error{err, s.file.close(session)} {
		if failure == nil {
			failure = err
		}
	}
	return failure
}
