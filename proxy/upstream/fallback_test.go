package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// The name server fails after the first request. kubectl would go on over its open connection.
func TestRequestsGoOnWhenNoNewConnectionCanBeMade(t *testing.T) {
	_, address, roots := startHTTP2Server(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		io.WriteString(w, r.Proto+" "+r.Method+" "+string(body))
	})
	var failing, alternative atomic.Bool
	u := New(Options{
		URL: address, TLS: &tls.Config{RootCAs: roots},
		HealthData: func() silence.HealthData { return silence.HealthData{Direct: true, Alternative: alternative.Load()} },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if failing.Load() {
				return nil, errors.New("no such host")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})
	defer u.Close()
	send := func(do func(context.Context, *httpclient.Request) (*http.Response, error), method, body string) string {
		resp, err := do(t.Context(), &httpclient.Request{Method: method, Target: "/", Host: address.Host, Payload: []byte(body), Shareable: true, Bulk: true})
		if err != nil {
			return err.Error()
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			return err.Error()
		}
		return string(text)
	}
	if u.Connected() || u.Own().Connect(t.Context()) != nil || !u.Connected() {
		t.Fatal("Connect has not opened the first connection")
	}
	if got := send(u.Own().Follow, "GET", ""); got != "HTTP/2.0 GET " {
		t.Fatalf("a followed log: %s", got)
	}
	for since := time.Now(); !u.ReceivedSince(since); runtime.Gosched() { // the server answers the ping
		u.Own().Keep()
	}
	failing.Store(true)
	u.CloseUnpinged()
	body := strings.Repeat("x", 16<<10)
	for range 10 { // more than the protocol's first window
		if got := send(u.Own().Do, "POST", body); got != "HTTP/2.0 POST "+body {
			t.Fatalf("a write: %.80s", got)
		}
	}
	if got := send(u.Own().Do, "HEAD", ""); got != "" {
		t.Errorf("a HEAD: %s", got)
	}
	alternative.Store(true)
	if got := send(u.Own().Do, "POST", "{}"); !strings.Contains(got, "no such host") {
		t.Errorf("a write that another server can take: %s", got)
	}
}
