package upstream

import (
	"crypto/tls"
	"errors"
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// A Go server that shuts down leaves an unused HTTP/1.1 connection open for seconds, and closes it without a
// response if a request arrives.
func TestAWriteDoesNotFallBackToThePoolOfAStoppingServer(t *testing.T) {
	server, address, roots := startHTTP2Server(t, func(w http.ResponseWriter, r *http.Request) {
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	u := New(Options{URL: address, TLS: &tls.Config{RootCAs: roots}})
	defer u.Close()
	if err := u.Own().Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	watch, err := u.Own().Watch(t.Context(), &h1.Request{Method: "GET", Target: "/", Host: "api"})
	if err != nil {
		t.Fatal(err)
	}
	defer watch.Body.Close()

	go server.Config.Shutdown(t.Context())
	polling.Schedule{Interval: time.Millisecond, Timeout: time.Minute}.UntilTrue(t, "GOAWAY", watch.Body.(*h2client.Body).Conn().GotGoAway)
	_, err = u.Own().Do(t.Context(), &h1.Request{Method: "POST", Target: "/", Host: "api", Shareable: true, Write: true})
	if failed, ok := errors.AsType[*h1.Error](err); !ok || !failed.NothingWritten() {
		t.Errorf("got %v, want the error of a write that another server can take", err)
	}
}
