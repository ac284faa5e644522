package daemon_test

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestStopLeavesNoConnection stops a daemon with a client whose request was
// refused and who has not sent its whole body.
func TestStopLeavesNoConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	c := r.Dial(t)
	c.Send("POST /api/v1/namespaces/x/pods/p/exec HTTP/1.1\r\nHost: evil.example.org\r\nContent-Length: 100\r\n\r\nhalf")
	r.AwaitMetric("kuberelay_denied_total", "1")
	r.AwaitInFlight(0) // only its connection is left for the short stop
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	if err := r.Daemon.Stop(ctx); err != nil {
		t.Errorf("stop: %v", err)
	}
	c.Rest() // fails when the connection is still open
	select {
	case err := <-r.Daemon.Failed():
		t.Errorf("a stop is no failure: %v", err)
	default:
	}
}

// TestAdminServesAsLongAsTheDaemon ends the context that was given to Start: it
// bounds the start alone.
func TestAdminServesAsLongAsTheDaemon(t *testing.T) {
	t.Parallel()
	d := testdaemon.NewDaemon(t, testdaemon.Configuration([]*fakeapi.Server{fakeapi.New(t, fakeapi.Options{})}))
	ctx, cancel := context.WithCancel(t.Context())
	if err := d.Start(ctx); err != nil {
		t.Fatal(err)
	}
	cancel()
	for range 20 { // the server's end would take a moment
		resp, err := http.Get("http://" + d.AdminAddr().String() + "/healthz")
		if err != nil {
			t.Fatalf("after the start's context has ended: %v", err)
		}
		if body := testdaemon.ReadAll(t, resp); body != "ok\n" {
			t.Fatalf("healthz: %q", body)
		}
	}
}

// TestStopAnswersWhoIsConnected stops a daemon with a client whose connection
// was accepted and who asks only then.
func TestStopAnswersWhoIsConnected(t *testing.T) {
	t.Parallel()
	testdaemon.Eventually(t, "a request within the second that a stop waits for it", func() bool { return askDuringAStop(t) })
}

// askDuringAStop reports false if the request was sent too late to show anything.
func askDuringAStop(t *testing.T) bool {
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	begun, released := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	t.Cleanup(release)
	r.Handle("GET /api/v1/nodes", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { close(begun); <-released }))
	r.Handle("GET /api/v1/namespaces", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	late, slow := r.Dial(t), r.Dial(t)
	slow.Send("GET /api/v1/nodes HTTP/1.1\r\nHost: localhost\r\n\r\n")
	<-begun // so the connection before it was accepted, too
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	stopped, began := make(chan error, 1), time.Now()
	go func() { stopped <- r.Daemon.Stop(ctx) }()
	address := late.Conn.RemoteAddr().String()
	for { // until it has closed its listeners
		c, err := net.Dial("tcp", address)
		if err != nil {
			break
		}
		c.Close()
	}
	switch got := late.Try("GET /api/v1/namespaces HTTP/1.1\nHost: localhost"); {
	case got == nil && time.Since(began) >= time.Second:
		release()
		<-stopped
		return false
	case got == nil || got.StatusCode != 200:
		t.Errorf("the late request: %+v, want 200", got)
	}
	late.Rest() // fails when the connection is still open
	release()
	if got := slow.Receive("GET"); got.Code != 200 {
		t.Errorf("the slow request: HTTP %d, want 200", got.Code)
	}
	if err := <-stopped; err != nil {
		t.Errorf("stop: %v", err)
	}
	return true
}

// TestGraceTimeCutsWhatIsLeft stops the daemon with a request that never ends.
func TestGraceTimeCutsWhatIsLeft(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	r.Handle("GET /api/v1/pods", fakeapi.Never())
	answered := make(chan testdaemon.Reply, 1)
	go func() { answered <- r.Do("GET", "/api/v1/pods", "") }()
	r.Servers[0].Await("GET /api/v1/pods", 1)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if err := r.Daemon.Stop(ctx); err == nil || !strings.Contains(err.Error(), "1 request was still in flight") {
		t.Errorf("stop: %v, want what was cut", err)
	}
	if got := <-answered; got.Err == nil && got.Code != http.StatusBadGateway {
		t.Errorf("answer %+v, want 502 or a broken connection", got)
	}
}
