package testnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// pair returns the ends of a connection on the test's network.
func pair(t *testing.T) (client, server net.Conn) {
	l := Listen(t, "127.0.0.1:0")
	defer l.Close()
	client = Dial(t, l.Addr().String())
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })
	return client, server
}

func wantRead(t *testing.T, c net.Conn, want string, end error) {
	t.Helper()
	if got, err := io.ReadAll(c); string(got) != want || !errors.Is(err, end) {
		t.Errorf("read %d bytes %.20q and %v, want %.20q and %v", len(got), got, err, want, end)
	}
}

// Each case also runs on real sockets, which shows that the in-memory network behaves like them.
func TestConnectionsBehaveLikeSockets(t *testing.T) {
	for name, test := range map[string]func(t *testing.T, client, server net.Conn){
		"a close ends the stream after its bytes": func(t *testing.T, client, server net.Conn) {
			io.WriteString(client, "hello")
			client.Close()
			wantRead(t, server, "hello", nil)
			wantRead(t, client, "", net.ErrClosed)
		},
		"a half-closed connection still receives": func(t *testing.T, client, server net.Conn) {
			client.(interface{ CloseWrite() error }).CloseWrite()
			wantRead(t, server, "", nil)
			io.WriteString(server, "bye")
			server.Close()
			wantRead(t, client, "bye", nil)
		},
		"a reset is an error": func(t *testing.T, client, server net.Conn) {
			Reset(server)
			wantRead(t, client, "", syscall.ECONNRESET)
			if _, err := io.WriteString(client, "more"); !errors.Is(err, syscall.EPIPE) {
				t.Errorf("write: %v, want a broken pipe", err)
			}
		},
		"a close with unread bytes is a reset": func(t *testing.T, client, server net.Conn) {
			io.WriteString(client, "ab")
			server.Read(make([]byte, 1))
			server.Close()
			wantRead(t, client, "", syscall.ECONNRESET)
		},
		"writes to a closed end soon fail": func(_ *testing.T, client, server net.Conn) {
			server.Close()
			for err := error(nil); err == nil; {
				_, err = client.Write(make([]byte, 1024))
			}
		},
		"a writer waits for the reader": func(t *testing.T, client, server net.Conn) {
			chunk := bytes.Repeat([]byte("x"), DefaultWindow/4)
			go func() {
				defer client.Close()
				for range 20 {
					client.Write(chunk)
				}
			}()
			wantRead(t, server, string(bytes.Repeat(chunk, 20)), nil)
		},
		"a deadline ends a read": func(t *testing.T, client, _ net.Conn) {
			client.SetReadDeadline(time.Now().Add(time.Millisecond))
			wantRead(t, client, "", os.ErrDeadlineExceeded)
		},
		"a deadline ends writes that nobody reads": func(t *testing.T, client, _ net.Conn) {
			client.SetWriteDeadline(time.Now().Add(time.Millisecond))
			var err error
			for err == nil {
				_, err = client.Write(make([]byte, 64<<10))
			}
			if !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("write: %v, want a timeout", err)
			}
		},
		"the ends have each other's addresses": func(t *testing.T, client, server net.Conn) {
			if client.LocalAddr().String() != server.RemoteAddr().String() || client.RemoteAddr().String() != server.LocalAddr().String() {
				t.Errorf("%v to %v, and %v to %v", client.LocalAddr(), client.RemoteAddr(), server.LocalAddr(), server.RemoteAddr())
			}
		},
	} {
		connected := func(t *testing.T) {
			client, server := pair(t)
			test(t, client, server)
		}
		t.Run(name+" on sockets", connected)
		Run(t, name+" in memory", connected)
	}
}

func TestPacketsArriveInTheOrderInWhichTheyWereSent(t *testing.T) {
	Test(t, func(t *testing.T) {
		var clients []net.Conn
		arrived := make(chan int)
		for i := range 20 {
			client, server := pair(t)
			clients = append(clients, client)
			go func() {
				server.Read(make([]byte, 1))
				arrived <- i
			}()
		}
		for _, c := range clients {
			io.WriteString(c, "x")
		}
		for want := range clients {
			if got := <-arrived; got != want {
				t.Errorf("packet %d arrived in place of %d", got, want)
			}
		}
	})
}

func TestTryReadDoesNotWait(t *testing.T) {
	Test(t, func(t *testing.T) {
		client, server := pair(t)
		io.WriteString(client, "x")
		if _, err := server.(*Socket).TryRead(make([]byte, 1)); !errors.Is(err, syscall.EAGAIN) {
			t.Errorf("before the byte has arrived: %v", err)
		}
		<-time.After(2 * Latency)
		if n, err := server.(*Socket).TryRead(make([]byte, 1)); n != 1 {
			t.Errorf("after it has arrived: %d, %v", n, err)
		}
	})
}

func TestADialerThatBypassesTheNetworkReachesNothing(t *testing.T) {
	Test(t, func(t *testing.T) {
		s := HTTPServer(t, http.NotFoundHandler())
		resp, err := HTTPClient(t).Get(s.URL)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if _, err := net.Dial("tcp", s.Listener.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a real dial: %v, want it refused", err)
		}
	})
}

func TestListenersAndDialsFailLikeRealOnes(t *testing.T) {
	Test(t, func(t *testing.T) {
		l := Listen(t, "localhost:0")
		address := l.Addr().String()
		if _, err := of(t).listen("tcp", address); !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("a second listener: %v", err)
		}
		waiting := Dial(t, address)
		l.Close()
		wantRead(t, waiting, "", syscall.ECONNRESET)
		if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("accept after the close: %v", err)
		}
		if _, err := Dialer(t)(t.Context(), "tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("a dial after the close: %v", err)
		}
		if _, err := Dialer(t)(t.Context(), "tcp", "example.org:443"); !errors.As(err, new(*net.DNSError)) {
			t.Errorf("a dial by name: %v", err)
		}
		canceled, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := Dialer(t)(canceled, "tcp", address); !errors.Is(err, context.Canceled) {
			t.Errorf("a canceled dial: %v", err)
		}
		Listen(t, address).Close()
	})
}
