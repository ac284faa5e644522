// Package resume passes watches and followed logs on to their clients. A stream outlives its
// API server where that loses nothing, and a watch has no goroutine between its events.
//
// A [Stream] is in one of five states, and each has its file:
//
//	opening (stream.go) → reading (read.go) → ended (end.go)
//	                      reading ⇄ parked (park.go)
//	                      reading ⇄ resuming (resume.go) → ended
//
// Why a stream has lost its API server is in loss.go, and how that is counted in outage.go.
//
// The API servers are behind a [forward.Source]. Where a stream continues without an event
// or a line being lost or doubled is the knowledge of package stream.
package resume

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/frame"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Listener is what the streams of one listener have in common.
type Listener struct {
	// draining reports whether the listener is stopping: its streams then end at their next
	// frame boundary.
	draining func() bool
	queue    workQueue
}

// NewListener returns the Listener for a func that reports whether the listener is stopping.
func NewListener(draining func() bool) *Listener {
	l := &Listener{draining: draining}
	l.queue.call.L = &l.queue.mu
	return l
}

// state is what a stream does at present. Each step of a stream returns the next state.
type state uint8

const (
	// opening means that the stream waits for its first response. The client has got nothing.
	opening state = iota
	// reading means that a goroutine passes an API server's body on to the client.
	reading
	// parked means that a watch has passed on all that there is, and has no goroutine until
	// its body is ready again.
	parked
	// resuming means that the stream has lost its API server and looks for another one. The
	// client sees only that nothing happens.
	resuming
	// ended means that the client has got all that it will get.
	ended
)

// Stream is a watch or a followed log on its way to a client. One goroutine at a time owns it.
type Stream struct {
	*forward.Request
	listener *Listener
	state    state
	source   forward.Source
	resp     *http.Response // the last one that was accepted; nil: none
	control  *flight.Stream // through which the registry ends the stream between two frames

	frames frame.Watch // of a stream without a follower

	follower follower    // nil: the stream ends with its API server
	since    time.Time   // when resp began
	had      int64       // bytes that the client had then
	slow     bool        // the client took long for the last write
	refused  []string    // upstreams that could not go on, and said so in an ERROR event
	replay   *time.Timer // runs while lines that the client has are still to come again
	loss     *loss       // while resuming
	outage   *outage     // until the next API server is known to continue the stream

	// Of a watch that was parked at least once.
	wake   func()
	finish func()  // gives the response back to the server
	next   *Stream // in the workQueue
}

// Serve takes a watch or a followed log to its end. A watch may outlive the call: see
// [Stream.detach].
func (l *Listener) Serve(r *forward.Request) {
	s := &Stream{Request: r, listener: l, state: opening, source: forward.NewSource(r)}
	handedOver := false
	defer func() { // the server survives a panic
		if !handedOver {
			s.close()
		}
	}()
	s.state = s.open()
	if s.run(); s.state == parked {
		handedOver = true
		s.detach()
	}
}

// run passes the stream on until it is parked or has ended.
func (s *Stream) run() {
	for {
		switch {
		case s.state == reading && s.follower != nil:
			s.state = s.readFrames()
		case s.state == reading:
			s.state = s.readBytes()
		case s.state == resuming:
			s.state = s.resume()
		default:
			return
		}
	}
}

// close is the one place where a stream gives back what it holds, in whichever state it is.
func (s *Stream) close() {
	s.state = ended
	if s.finish != nil {
		defer s.finish()
		defer s.listener.queue.count(-1)
	}
	defer s.source.Close()
	s.stopReplayTimer()
	s.confirm()
	if s.resp != nil {
		s.resp.Body.Close()
	}
}

// open gets the first response, and passes its header on.
func (s *Stream) open() state {
	if f := s.request(); f != nil {
		s.source.Leave()
		s.Fail(*f)
		return ended
	}
	s.source.Accept()
	s.resp = s.source.Response()
	if s.follower != nil && !s.continues(s.resp) {
		s.follower = nil
	}
	switch {
	case !s.source.WriteHeader(s.follower != nil):
		return ended
	case s.follower != nil:
		return s.attach()
	}
	s.frames = frame.NewWatch(s.resp.Header.Get("Content-Type"), s.resp.Header.Get("Content-Encoding"))
	s.register(true, false)
	return reading
}

// request sends the request with the follower's query. If the API server may have refused what
// the follower has added, the client's own query is sent next.
func (s *Stream) request() *forward.Failure {
	own := s.HTTP.URL.RawQuery
	if s.follower = newFollower(s.Request); s.follower == nil {
		return s.source.Open(own, nil)
	}
	s.Resumable = true
	query, ok := s.follower.Query(s.Start)
	if !ok {
		query = own
	}
	watch, _ := s.follower.(*stream.Watch)
	if f := s.source.Open(query, watch); f != nil {
		return f
	}
	switch s.source.Response().StatusCode {
	case http.StatusBadRequest, http.StatusNotAcceptable, http.StatusUnprocessableEntity, http.StatusNotImplemented:
		if s.follower.Plain() {
			s.source.Reject()
			return s.source.Repeat(own)
		}
	}
	return nil
}

// continues reports whether the follower can read a response as the next part of the stream.
func (s *Stream) continues(resp *http.Response) bool {
	return resp.StatusCode == http.StatusOK && s.follower.Answer(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
}
