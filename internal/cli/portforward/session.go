package portforward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	protocol       = "portforward.k8s.io"
	tunnelProtocol = "SPDY/3.1+" + protocol // KEP-4006
	pingPeriod     = 10 * time.Second       // as kubectl's
)

var (
	errLost    = errors.New("lost connection to pod")
	errStalled = errors.New("the pod's node does not answer")

	cancelingUpgrade = guard.At("forward: canceled upgrade")
	openingStreams   = guard.At("forward: new streams")
)

// A session is one upgraded connection to a pod. Each forwarded connection is a pair of
// streams in it.
type session struct {
	raw      net.Conn
	spdy     httpstream.Connection
	requests atomic.Int64
	reported sync.Once // its loss

	// See blocked.go.
	checkTimeout time.Duration
	delivering   atomic.Int32 // writes to clients that are under way
	checked      atomic.Bool  // a check was scheduled at some time
	checkDue     atomic.Bool  // a check is scheduled and has not begun
	blocked      atomic.Bool  // a check has closed the session
}

// upgrade opens a session as kubectl does: in a WebSocket, or as plain SPDY if that is
// refused.
func (a *api) upgrade(ctx context.Context, pod string) (*session, error) {
	s, err := a.handshake(ctx, pod, overWebSocket)
	if errors.Is(err, websocket.ErrBadHandshake) {
		return a.handshake(ctx, pod, overSPDY)
	}
	return s, err
}

// dialFunc returns the connection that a handshake is to use.
type dialFunc = func(context.Context, string, string) (net.Conn, error)

func (a *api) handshake(ctx context.Context, pod string, over func(*http.Request, dialFunc) (httpstream.Connection, error)) (*session, error) {
	if err := a.pace.Wait(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	raw, err := a.dial(ctx)
	if err != nil {
		return nil, err
	}
	stop := cancelingUpgrade.OnDone(ctx, func() { _ = raw.Close() })
	conn, err := over(a.request(ctx, http.MethodPost, a.url(pods, pod, "portforward")),
		func(context.Context, string, string) (net.Conn, error) { return raw, nil })
	if !stop() {
		err = fmt.Errorf("connect to pod %s: %w", pod, ctx.Err())
	}
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return &session{raw: raw, spdy: conn, checkTimeout: a.checkTimeout}, nil
}

func overWebSocket(req *http.Request, dial dialFunc) (httpstream.Connection, error) {
	const frame = 33 << 10 // holds what io.Copy writes at once, with SPDY's header
	dialer := websocket.Dialer{NetDialContext: dial, Subprotocols: []string{tunnelProtocol}, ReadBufferSize: frame, WriteBufferSize: frame}
	req.URL.Scheme = "ws"
	ws, resp, err := dialer.DialContext(req.Context(), req.URL.String(), req.Header)
	if resp != nil {
		defer resp.Body.Close()
		if resp.StatusCode == http.StatusTooManyRequests { // SPDY would count against the same limit
			return nil, refusal(resp)
		}
	}
	if err != nil {
		return nil, err
	}
	if ws.Subprotocol() != tunnelProtocol {
		return nil, websocket.ErrBadHandshake
	}
	return spdy.NewClientConnectionWithPings(&tunnel{Conn: ws.NetConn(), ws: ws}, pingPeriod)
}

func overSPDY(req *http.Request, dial dialFunc) (httpstream.Connection, error) {
	upgrader, err := spdy.NewRoundTripperWithConfig(spdy.RoundTripperConfig{UpgradeTransport: &http.Transport{DialContext: dial}, PingPeriod: pingPeriod})
	if err != nil {
		return nil, err
	}
	req.Header.Set(httpstream.HeaderProtocolVersion, protocol)
	resp, err := upgrader.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusSwitchingProtocols {
		return nil, refusal(resp)
	}
	return upgrader.NewConnection(resp)
}

// tunnel carries bytes in a WebSocket's binary messages.
type tunnel struct {
	net.Conn
	ws      *websocket.Conn
	message io.Reader // the one being read
}

func (t *tunnel) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		if t.message == nil {
			if _, t.message, err = t.ws.NextReader(); err != nil {
				return 0, err
			}
		}
		if n, err = t.message.Read(p); errors.Is(err, io.EOF) {
			t.message, err = nil, nil
		}
	}
	return n, err
}

func (t *tunnel) Write(p []byte) (int, error) {
	if err := t.ws.WriteMessage(websocket.BinaryMessage, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// close omits SPDY's farewell, which would wait for a frozen server.
func (s *session) close() { _ = s.raw.Close() }

// discard ends a connection's streams. Data that nobody reads would hold up the session.
func (s *session) discard(p streams) {
	for _, stream := range []httpstream.Stream{p.data, p.errors} {
		if stream != nil {
			_ = stream.Reset()
			s.spdy.RemoveStreams(stream)
		}
	}
}

func (s *session) lost() bool {
	select {
	case <-s.spdy.CloseChan():
		return true
	default:
		return false
	}
}

// streams are those of one forwarded connection. The node reports a failure on errors.
type streams struct{ data, errors httpstream.Stream }

// open returns once the pod's node has accepted a connection to the port.
func (s *session) open(ctx context.Context, port int, patience time.Duration) (streams, error) {
	var opened streams
	err := guard.ErrPanicked
	done, abandoned := make(chan struct{}), make(chan struct{})
	defer close(abandoned)
	// Nobody waits for this goroutine: CreateStream notices neither a context nor the end
	// of its session, and gives up after 30 seconds.
	openingStreams.Go(func() { opened, err = s.create(port) }, func() {
		select {
		case done <- struct{}{}:
		case <-abandoned:
			s.discard(opened)
		}
	})
	select {
	case <-done:
		return opened, err
	case <-s.spdy.CloseChan():
		return streams{}, errLost
	case <-time.After(patience):
		if s.checked.Load() {
			s.scheduleCheck()
		}
		return streams{}, errStalled
	case <-ctx.Done():
		return streams{}, ctx.Err()
	}
}

func (s *session) nextRequestID() string { return strconv.FormatInt(s.requests.Add(1), 10) }

func (s *session) create(port int) (p streams, err error) {
	id := s.nextRequestID()
	header := func(streamType string) http.Header {
		return http.Header{"Streamtype": {streamType}, "Port": {strconv.Itoa(port)}, "Requestid": {id}}
	}
	if p.errors, err = s.spdy.CreateStream(header("error")); err != nil {
		return p, err
	}
	if err = p.errors.Close(); err != nil { // only the node writes to it
		return p, err
	}
	p.data, err = s.spdy.CreateStream(header("data"))
	return p, err
}
