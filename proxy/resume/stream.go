// Package resume passes watches and followed logs on to their clients. A stream outlives its
// API server where that loses nothing, and a watch has no goroutine between its events.
//
// A [Stream] is in one of five states, and each has its file:
//
//	opening (stream.go) → reading (read.go) → ended (end.go)
//	                      reading ⇄ parked (park.go)
//	                      reading ⇄ resuming (resume.go) → ended
//
// The Stream itself has only the steps from one state to the next. Its parts do the work: [client]
// writes to the client, [reader] copies a response, [search] looks for the next API server,
// [outages] counts the losses, [parking] replaces a watch's goroutine, and [followedLog] knows
// whether a log's container has ended or restarted.
//
// The stream reaches the API servers through a [forward.Source]. Package stream knows where
// a stream can continue without losing or repeating an event or a line.
package resume

import (
	"net/http"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/proxy/forward"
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

// NewListener returns a Listener. draining reports whether the listener is stopping.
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
	state state
	loss  *loss // set in the state resuming

	source  forward.Source
	client  client
	reader  reader
	outages outages
	parking parking
}

// Open begins a watch or a followed log. If the stream can be parked, Open also forwards it until it is idle.
// The caller has to call [Stream.Serve] next, and may do so on another goroutine.
func (l *Listener) Open(r *forward.Request) *Stream {
	s := &Stream{
		state: opening, source: forward.NewSource(r),
		client: client{Request: r, draining: l.draining}, parking: parking{queue: &l.queue},
	}
	s.outages = outages{client: &s.client, source: &s.source}
	s.reader = reader{client: &s.client, source: &s.source, outages: &s.outages}
	handedOver := false
	defer s.closeUnless(&handedOver)
	if s.state = s.open(); s.state == reading && canPark(s.reader.resp.Body) {
		s.run()
	}
	handedOver = true
	return s
}

// Serve forwards the stream until it ends. A watch may outlive the call: see [Stream.detach].
func (s *Stream) Serve() {
	handedOver := false
	defer s.closeUnless(&handedOver)
	s.run()
	if s.state == parked {
		handedOver = true
		s.detach()
	}
}

// run passes the stream on until it is parked or has ended.
func (s *Stream) run() {
	for {
		switch s.state {
		case reading:
			s.state = s.read()
		case resuming:
			s.state = s.resume()
		default:
			return
		}
	}
}

// read passes the current response on, and decides what follows.
func (s *Stream) read() state {
	switch over, err := s.reader.read(); {
	case over:
		return s.complete()
	case err == nil:
		return parked
	case s.reader.follower == nil:
		return s.endWithoutFollower(err)
	default:
		return s.interrupted(err)
	}
}

// closeUnless releases everything that the stream holds, in any state, unless the stream has a new
// owner. No other code does that. Each owner defers the call, because the process survives a panic.
func (s *Stream) closeUnless(handedOver *bool) {
	if *handedOver {
		return
	}
	s.state = ended
	defer s.parking.end()
	defer s.source.Close()
	s.reader.log().stopReplayTimer()
	s.outages.confirm()
	if s.reader.resp != nil {
		s.reader.resp.Body.Close()
	}
}

// open gets the first response, and passes its header on.
func (s *Stream) open() state {
	follower := newFollower(s.client.Request, &s.source)
	if f := s.request(follower); f != nil {
		s.source.Leave()
		s.client.Fail(*f)
		return ended
	}
	s.source.Accept()
	resp := s.source.Response()
	s.reader.resp = resp
	if resp.StatusCode == http.StatusOK && resp.ContentLength < 0 {
		s.client.framing, _ = stream.FramingOf(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
	}
	if follower != nil && canContinue(follower, resp) {
		s.reader.follower = follower
	}
	if s.reader.follower != nil && resp.Uncompressed &&
		httpguts.HeaderValuesContainsToken(s.client.HTTP.Header["Accept-Encoding"], "gzip") {
		s.client.gzip = &gzipEncoder{memberPerBatch: s.client.isKuberelay()}
		s.client.Writer.Header().Set("Content-Encoding", "gzip")
	}
	if log := s.reader.log(); log != nil {
		log.began = dateOf(resp)
	}
	switch {
	case !s.source.WriteHeader(s.reader.follower != nil):
		return ended
	case s.reader.follower != nil:
		return s.attach()
	}
	s.reader.frames = frame.NewWatch(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
	s.client.register(&s.source, true, false)
	return reading
}

// attach begins the state reading for a stream that has a follower.
func (s *Stream) attach() state {
	if err := s.reader.attach(); err != nil {
		return s.interrupted(err)
	}
	return reading
}

// request sends the request with the follower's query. If the API server may have refused or misread the
// parameters that the follower added, request sends the client's original query next.
func (s *Stream) request(follower follower) *forward.Failure {
	own := s.client.HTTP.URL.RawQuery
	if follower == nil {
		return s.source.Open(own, nil)
	}
	s.client.Resumable = true
	query, ok := follower.Query(s.client.Start)
	if !ok {
		query = own
	}
	var f *forward.Failure
	switch follower := follower.(type) {
	case *stream.Watch:
		f = s.source.Open(query, follower)
	case *followedLog:
		f = follower.open(query)
	}
	if f != nil {
		return f
	}
	repeat := false
	switch s.source.Response().StatusCode {
	case http.StatusOK:
		log, isLog := follower.(*followedLog)
		repeat = isLog && log.needsOwnQuery()
	case http.StatusBadRequest, http.StatusNotAcceptable, http.StatusUnprocessableEntity, http.StatusNotImplemented:
		repeat = follower.Plain()
	}
	if !repeat {
		return nil
	}
	s.source.Reject()
	return s.source.Repeat(own)
}
