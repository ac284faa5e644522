// Package resume passes watches and followed logs on to their clients. A stream outlives its
// API server where that loses nothing, and a watch has no goroutine between its events.
//
// A [Stream] is in one of five states, and each has its file:
//
//	opening (stream.go) → reading (read.go) → ended (end.go)
//	                      reading ⇄ parked (park.go)
//	                      reading ⇄ resuming (resume.go) → ended
//
// Why a stream has lost its API server is in loss.go, and how that is counted in outage.go. Whether
// a log's container has ended or restarted is in log_end.go and log_life.go.
//
// The stream reaches the API servers through a [forward.Source]. Package stream knows where
// a stream can continue without losing or repeating an event or a line.
package resume

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/frame"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Listener is the state that the streams of one listener share.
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

// state is what a stream is currently doing. Each step of a stream returns the next state.
type state uint8

const (
	// opening means that the stream waits for its first response. The client has received nothing.
	opening state = iota
	// reading means that a goroutine passes an API server's body on to the client.
	reading
	// parked means that a watch has passed on all available events, and has no goroutine until its
	// body is readable again.
	parked
	// resuming means that the stream has lost its API server and looks for another one. The client
	// sees only a pause.
	resuming
	// ended means that nothing more is sent to the client.
	ended
)

// Stream is a watch or a followed log on its way to a client. One goroutine at a time owns it.
type Stream struct {
	*forward.Request
	listener *Listener
	state    state
	source   forward.Source
	resp     *http.Response // the last response that was accepted, if any
	control  *flight.Stream // lets the registry end the stream between two frames

	frames  frame.Watch    // tracks frame boundaries if there is no follower
	framing stream.Framing // the format of a watch's events, for an ERROR event of kuberelay's own

	follower     follower    // nil if the stream cannot be resumed
	since        time.Time   // when reading from resp began
	bytesAtStart int64       // how many bytes the client had received by then
	clientSlow   bool        // the last write to the client took longer than slowClient
	refused      []string    // upstreams that refused to continue the stream with an ERROR event
	replay       *time.Timer // runs while a log's lines are being replayed
	began        time.Time   // of a log, by the API server's clock
	doubts       int         // how often a log has ended without a new byte, though its container may not have
	loss         *loss       // set in the state resuming
	outage       *outage     // set until the next API server is known to continue the stream

	// These fields are used once a watch has been parked.
	wake   func()
	finish func()  // completes the response
	next   *Stream // the next stream in the workQueue
}

// Open begins a watch or a followed log. If the stream can be parked, Open also passes it on until
// then. The caller has to call [Stream.Serve] next, and may do so on another goroutine.
func (l *Listener) Open(r *forward.Request) *Stream {
	s := &Stream{Request: r, listener: l, state: opening, source: forward.NewSource(r)}
	handedOver := false
	defer s.closeUnless(&handedOver)
	if s.state = s.open(); s.state == reading && parks(s.resp.Body) {
		s.run()
	}
	handedOver = true
	return s
}

// Serve forwards the stream until it ends. A watch may outlive the call: see [Stream.detach].
func (s *Stream) Serve() {
	handedOver := false
	defer s.closeUnless(&handedOver)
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

// closeUnless releases everything that the stream holds, in any state, unless the stream has a new
// owner. No other code does that. Each owner defers the call, because the process survives a panic.
func (s *Stream) closeUnless(handedOver *bool) {
	if *handedOver {
		return
	}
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
	if s.resp.StatusCode == http.StatusOK && s.resp.ContentLength < 0 {
		s.framing, _ = stream.FramingOf(s.resp.Header.Get("Content-Type"), s.resp.Header.Get("Content-Encoding"))
	}
	if s.follower != nil && !s.canContinueWith(s.resp) {
		s.follower = nil
	}
	if _, ok := s.follower.(*stream.Log); ok {
		s.began = dateOf(s.resp)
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

// request sends the request with the follower's query. If the API server may have refused the
// parameters that the follower added, request sends the client's original query next.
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
	var f *forward.Failure
	switch follower := s.follower.(type) {
	case *stream.Watch:
		f = s.source.Open(query, follower)
	case *stream.Log:
		f = s.openLog(follower, query)
	}
	if f != nil {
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

// canContinueWith reports whether the follower can read a response as the next part of the stream.
func (s *Stream) canContinueWith(resp *http.Response) bool {
	return resp.StatusCode == http.StatusOK && s.follower.Answer(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
}
