package connlimit

import (
	"context"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// serve runs a server whose connections are a limiter's. Each request to /wait lasts until
// release is closed.
func serve(t *testing.T, c *Limiter, network, address string) (at net.Addr, arrived, release chan struct{}) {
	t.Helper()
	socket, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	arrived, release = make(chan struct{}, 8), make(chan struct{})
	s := &http.Server{
		ConnContext: func(ctx context.Context, conn net.Conn) context.Context {
			return c.Enter(ctx, outer{outer{conn}}, Host(conn.RemoteAddr()))
		},
		Handler: c.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/wait" {
				arrived <- struct{}{}
				<-release
			}
		}), http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })),
	}
	done := make(chan error, 1)
	go func() { done <- s.Serve(c.Listen(socket)) }()
	t.Cleanup(func() {
		s.Close()
		<-done
	})
	return socket.Addr(), arrived, release
}

// outer is a connection around another, as TLS is.
type outer struct{ net.Conn }

func (o outer) NetConn() net.Conn { return o.Conn }

// request sends a request and returns how to read the status line of its answer.
func request(t *testing.T, at net.Addr, path string) (status func() string) {
	t.Helper()
	conn, err := net.Dial(at.Network(), at.String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(20 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, "GET "+path+" HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	return func() string {
		answer, err := io.ReadAll(conn)
		if err != nil {
			t.Error(err)
		}
		line, _, _ := strings.Cut(string(answer), "\r\n")
		return line
	}
}

func TestRequestsBeyondTheLimitAreRefused(t *testing.T) {
	for network, address := range map[string]string{"tcp": "127.0.0.1:0", "unix": filepath.Join(t.TempDir(), "s")} {
		t.Run(network, func(t *testing.T) {
			c := New(1, nil)
			at, arrived, release := serve(t, c, network, address)
			first := request(t, at, "/wait")
			<-arrived
			if got := request(t, at, "/")(); got != "HTTP/1.1 503 Service Unavailable" {
				t.Errorf("beside a request that lasts, with room for one: %q", got)
			}
			close(release)
			if got := first(); got != "HTTP/1.1 200 OK" {
				t.Errorf("the request that was there first: %q", got)
			}
			if got := c.Refused(); got[string(Busy)] != 1 || got[string(Share)]+got[string(Full)]+got[string(Heads)] != 0 {
				t.Errorf("refused: %v, want one for want of room", got)
			}
			if got := request(t, at, "/")(); got != "HTTP/1.1 200 OK" {
				t.Errorf("afterwards: %q", got)
			}
		})
	}
}

// A handler may get requests of connections that are in no limiter.
func TestConnectionsOfOthersAreServed(t *testing.T) {
	c := New(1, nil)
	ctx := c.Enter(t.Context(), &fake{}, Peer{})
	served := false
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "/", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	c.Handler(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served = true }), nil).ServeHTTP(nil, r)
	if !served || c.Len() != 0 {
		t.Errorf("served: %t, with %d connections in the limiter", served, c.Len())
	}
}

// scarce is a listener that finds no file descriptor while a connection is open.
type scarce struct {
	net.Listener
	open *fake
}

func (l scarce) Accept() (net.Conn, error) {
	if l.open.closed.Load() {
		return &fake{}, nil
	}
	return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
}

func TestAWaitingConnectionGivesItsDescriptorToTheNext(t *testing.T) {
	c, refused := counting(10)
	idle := arrive(c, User(1))
	if conn, err := c.Listen(scarce{open: idle.fake}).Accept(); err != nil || trackedOf(conn) == nil {
		t.Errorf("accepted %v, %v", conn, err)
	}
	if refused[Full] != 1 || c.Len() != 0 {
		t.Errorf("refused: %v, with %d connections left", refused, c.Len())
	}
	if _, err := c.Listen(scarce{open: &fake{}}).Accept(); err == nil {
		t.Error("accepted without a descriptor, and with nobody who could give one")
	}
}

func TestTheRoomOfThisProcess(t *testing.T) {
	if one, four := Room(1), Room(4); one < minLimit || one > maxLimit || four > one {
		t.Errorf("room for %d connections of one server, and %d of each of four", one, four)
	}
}
