package portforward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gorilla/websocket"
	"github.com/moby/spdystream"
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
	errLost = errors.New("lost connection to pod")

	canceledUpgradeGuard = guard.At("forward: canceled upgrade")
	frameReaderGuard     = guard.At("forward: frames of a session")
	pingGuard            = guard.At("forward: pings")
)

// A session is one upgraded connection to a pod. Each forwarded connection is a pair of
// streams in it.
type session struct {
	raw      net.Conn
	spdy     *spdystream.Connection
	requests atomic.Int64
	overdue  atomic.Int32 // new streams that have timed out and still await the node's reply
	reported sync.Once    // reports the loss of the session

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

// dialFunc returns the connection that a handshake is to use, the same one each time.
type dialFunc = func(context.Context, string, string) (net.Conn, error)

func (a *api) handshake(
	ctx context.Context, pod string, over func(*http.Request, dialFunc) (net.Conn, error),
) (*session, error) {
	if err := a.limiter.Wait(ctx); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	raw, err := a.dial(ctx)
	if err != nil {
		return nil, err
	}
	stop := canceledUpgradeGuard.OnDone(ctx, func() { _ = raw.Close() })
	conn, err := over(a.request(ctx, http.MethodPost, a.url(pods, pod, "portforward")),
		func(context.Context, string, string) (net.Conn, error) { return raw, nil })
	if !stop() {
		err = fmt.Errorf("connect to pod %s: %w", pod, ctx.Err())
	}
	s := &session{raw: raw, checkTimeout: a.checkTimeout}
	if err == nil {
		s.spdy, err = spdystream.NewConnection(conn, false)
	}
	if err != nil {
		s.close()
		return nil, err
	}
	frameReaderGuard.Go(s.read, func() {
		s.close()
		if !s.lost() { // after a panic: the streams end only when a read has failed
			s.read()
		}
	})
	pingGuard.Go(s.ping)
	return s, nil
}

func overWebSocket(req *http.Request, dial dialFunc) (net.Conn, error) {
	const frame = 33 << 10 // holds what io.Copy writes at once, with SPDY's header
	dialer := websocket.Dialer{
		NetDialContext: dial, Subprotocols: []string{tunnelProtocol}, ReadBufferSize: frame, WriteBufferSize: frame,
	}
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
	return &tunnel{Conn: ws.NetConn(), ws: ws}, nil
}

func overSPDY(req *http.Request, dial dialFunc) (net.Conn, error) {
	upgrader, err := spdy.NewRoundTripperWithConfig(spdy.RoundTripperConfig{UpgradeTransport: &http.Transport{DialContext: dial}})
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
	if !strings.EqualFold(resp.Header.Get("Upgrade"), spdy.HeaderSpdy31) {
		return nil, fmt.Errorf("the server has switched to %q instead of %s", resp.Header.Get("Upgrade"), spdy.HeaderSpdy31)
	}
	return dial(req.Context(), "", "") // a node sends nothing before the first stream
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
			t.message = nil
			err = nil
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

// read hands the frames to their streams until the connection ends, and then ends the streams.
func (s *session) read() { s.spdy.Serve(func(unasked *spdystream.Stream) { _ = unasked.Refuse() }) }

// close closes the connection without SPDY's GOAWAY, which would block on a frozen server.
func (s *session) close() { _ = s.raw.Close() }

func (s *session) lost() bool {
	select {
	case <-s.spdy.CloseChan():
		return true
	default:
		return false
	}
}

// ping keeps the session from being closed as idle, until it ends.
func (s *session) ping() {
	for tick := time.Tick(pingPeriod); ; {
		select {
		case <-tick:
			_, _ = s.spdy.Ping() // the streams report a lost session
		case <-s.spdy.CloseChan():
			return
		}
	}
}
