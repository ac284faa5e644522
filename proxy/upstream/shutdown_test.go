package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// A Go server that shuts down leaves an unused HTTP/1.1 connection open for seconds, and closes it without a
// response if a request arrives.
func TestAWriteDoesNotFallBackToThePoolOfAStoppingServer(t *testing.T) {
	server, address, roots := startHTTP2Server(t, neverFinish)
	u := New(Options{URL: address, TLS: &tls.Config{RootCAs: roots}})
	defer u.Close()
	if err := u.Own().Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	shutDown(t, server, openWatch(t, u))
	if u.Finishing() {
		t.Error("a watch counts as a request that the server is finishing")
	}
	expectUnsentWrite(t, u)
}

// A read has dialled just before the shutdown, and then used HTTP/2. Its dial ends while a write waits for one.
func TestAWriteDoesNotTakeAConnectionFromBeforeTheShutdown(t *testing.T) {
	const readDial, writeDial = 2, 4 // the others are for HTTP/2
	server, address, roots := startHTTP2Server(t, neverFinish)
	connected, writeWaits := make(chan struct{}), make(chan struct{})
	var dials atomic.Int32
	u := New(Options{
		URL: address, TLS: &tls.Config{RootCAs: roots},
		HealthData: func() silence.HealthData { return silence.HealthData{Woken: true} }, // a read does not wait for its dial
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			n := dials.Add(1)
			conn, err := new(net.Dialer).DialContext(ctx, network, address)
			switch n {
			case readDial:
				close(connected)
				<-writeWaits
			case writeDial:
				close(writeWaits)
				<-ctx.Done()
			}
			return conn, err
		},
	})
	defer u.Close()
	watch := openWatch(t, u)
	read, err := u.Own().Do(t.Context(), &httpclient.Request{Method: "GET", Target: "/", Host: "api", Shareable: true, Bulk: true})
	if err != nil {
		t.Fatal(err)
	}
	defer read.Body.Close()
	<-connected
	later, err := tls.Dial("tcp", address.Host, &tls.Config{RootCAs: roots}) // so the read's connection was accepted
	if err != nil {
		t.Fatal(err)
	}
	later.Close()
	shutDown(t, server, watch)
	if !u.Finishing() {
		t.Error("the server does not seem to be finishing the read")
	}
	expectUnsentWrite(t, u)
}

func neverFinish(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

// openWatch returns the connection of a watch that stays open until the test ends.
func openWatch(t *testing.T, u *Upstream) h2client.Conn {
	t.Helper()
	watch, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: "GET", Target: "/", Host: "api"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { watch.Body.Close() })
	return watch.Body.(*h2client.Body).Conn()
}

// shutDown begins a graceful shutdown, and waits for its GOAWAY frame.
func shutDown(t *testing.T, server *httptest.Server, conn h2client.Conn) {
	t.Helper()
	go server.Config.Shutdown(t.Context())
	polling.Schedule{Interval: time.Millisecond, Timeout: time.Minute}.UntilTrue(t, "GOAWAY", conn.GotGoAway)
}

func expectUnsentWrite(t *testing.T, u *Upstream) {
	t.Helper()
	_, err := u.Own().Do(t.Context(), &httpclient.Request{Method: "POST", Target: "/", Host: "api", Shareable: true, Write: true})
	if failed, ok := errors.AsType[*httpclient.Error](err); !ok || !failed.NothingWritten() {
		t.Errorf("got %v, want the error of a write that another server can take", err)
	}
}
