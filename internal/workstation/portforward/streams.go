package portforward

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/moby/spdystream"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// dataStreamTimeout is how long a node may take to accept a data stream while no client is slow. It
	// is as long as kubectl waits.
	dataStreamTimeout = 30 * time.Second
	// lossPoll is how often a wait for the node's reply checks that the session still exists.
	lossPoll = 200 * time.Millisecond
)

var (
	errStalled = errors.New("the pod's node does not respond")

	openStreamsGuard = guard.At("forward: new streams")
)

// streams is the stream pair of one forwarded connection. The node reports a failure on the errors stream.
type streams struct{ data, errors *spdystream.Stream }

// discard ends the streams. Data that nobody reads would hold up the session.
func (p streams) discard() {
	for _, stream := range []*spdystream.Stream{p.data, p.errors} {
		if stream != nil {
			_ = stream.Reset()
		}
	}
}

// heldUp reports whether a write to a client is in progress. Further frames from the node queue behind it.
func (s *session) heldUp() bool { return s.delivering.Load() > 0 }

// open returns once the pod's node has accepted a connection to the port.
//
// A node connects to the pod once it has both streams. So open can time out on the error stream without
// the pod noticing. For the data stream, it waits as long as a slow client can explain the delay, because
// a retry would open a second connection to the pod.
func (s *session) open(ctx context.Context, port int, openTimeout time.Duration) (p streams, err error) {
	id := s.nextRequestID()
	header := func(streamType string) http.Header {
		return http.Header{"Streamtype": {streamType}, "Port": {strconv.Itoa(port)}, "Requestid": {id}}
	}
	if p.errors, err = s.await(ctx, header("error"), openTimeout, func() bool { return false }); err != nil {
		return streams{}, err
	}
	explained := time.Now()
	p.data, err = s.await(ctx, header("data"), openTimeout, func() bool {
		if s.heldUp() {
			explained = time.Now()
		}
		return time.Since(explained) < dataStreamTimeout
	})
	if err != nil {
		openStreamsGuard.Go(p.discard) // waits if the session is blocked
		return streams{}, err
	}
	return p, nil
}

// await creates a stream. After each openTimeout, it gives up unless keepWaiting returns true. The session
// counts as overdue from the first timeout until the node replies.
func (s *session) await(
	ctx context.Context, header http.Header, openTimeout time.Duration, keepWaiting func() bool,
) (*spdystream.Stream, error) {
	var stream *spdystream.Stream
	err := guard.ErrPanicked
	// The goroutine reads abandoned and overdue once returned is closed.
	abandoned := true
	overdue := false
	done := make(chan struct{})
	returned := make(chan struct{})
	defer close(returned)
	// Nobody waits for this goroutine, which ends with its session at the latest.
	openStreamsGuard.Go(func() { stream, err = s.create(header) }, func() {
		close(done)
		<-returned
		if overdue {
			s.overdue.Add(-1)
		}
		if abandoned {
			streams{data: stream}.discard()
		}
	})
	for tick := time.Tick(openTimeout); ; {
		select {
		case <-done:
			abandoned = err != nil
			return stream, err
		case <-s.spdy.CloseChan():
			return nil, errLost
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-tick:
		}
		if !overdue {
			overdue = true
			s.overdue.Add(1)
		}
		if s.checked.Load() {
			s.scheduleCheck()
		}
		if !keepWaiting() {
			return nil, errStalled
		}
	}
}

// create opens a stream, and waits for the node's reply without a time limit: a reply that nobody
// waits for can block one of the session's workers. That is why k8s.io/streaming's CreateStream,
// which gives up after 30 seconds, is not used.
func (s *session) create(header http.Header) (*spdystream.Stream, error) {
	onlyNodeWrites := header.Get("Streamtype") == "error"
	stream, err := s.spdy.CreateStream(header, nil, false)
	if err != nil {
		return nil, errLost
	}
	for err = spdystream.ErrTimeout; errors.Is(err, spdystream.ErrTimeout); err = stream.WaitTimeout(lossPoll) {
		if s.lost() {
			return nil, errLost
		}
	}
	if err == nil && onlyNodeWrites {
		err = stream.Close()
	}
	return stream, err
}

func (s *session) nextRequestID() string { return strconv.FormatInt(s.requests.Add(1), 10) }
