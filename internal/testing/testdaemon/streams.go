package testdaemon

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// OpenOf is how many requests of a client are in flight.
func (r *Shared) OpenOf(client string) int64 {
	for _, c := range r.Daemon.Status().Clients {
		if c.Name == client {
			return c.InFlight + c.Watches + c.Upgrades
		}
	}
	r.T.Fatalf("the status has no client %s", client)
	return 0
}

// OpenStreams is what a client has open: a watch and a tunnel.
type OpenStreams struct {
	Watch  *OpenWatch
	Tunnel *Wire
}

// Open opens a watch and a tunnel with the client's token.
func (r *Shared) Open(token string) OpenStreams {
	r.T.Helper()
	return OpenStreams{r.Watch(token), r.TunnelTo(token, PodExec, WebSocket)}
}

// WantEnd fails the test unless both end, and a WebSocket with a reason.
func (o OpenStreams) WantEnd() {
	o.Watch.t.Helper()
	begun := time.Now()
	o.Watch.WantEnd()
	rest := o.Tunnel.Rest()
	o.Watch.t.Logf("both had ended %v later", time.Since(begun))
	if !IsReason(rest) {
		o.Watch.t.Errorf("before the tunnel's end came %q, want the reason", rest)
	}
}

// IsReason reports whether the last bytes of an exec session over WebSocket are kuberelay's reason for ending it.
func IsReason(rest string) bool {
	return strings.HasPrefix(rest, "\x82") && strings.Contains(rest, "\x03kuberelay has ended the exec session: ")
}

// Watch opens a watch with a token and waits until it has begun. The query is added to the watch's:
// only a watch with a resource version outlives its API server.
func (r *Shared) Watch(token string, query ...string) *OpenWatch {
	r.T.Helper()
	req, err := http.NewRequestWithContext(r.T.Context(), http.MethodGet, r.URL+Pods+strings.Join(append([]string{"?watch=1"}, query...), "&"), nil)
	if err != nil {
		r.T.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := r.Client.Do(req)
	if err != nil {
		r.T.Fatal(err)
	}
	if resp.StatusCode != http.StatusOK {
		r.T.Fatalf("watch: %d", resp.StatusCode)
	}
	w := &OpenWatch{t: r.T, id: resp.Header.Get("Audit-Id"), ended: make(chan error, 1), frames: make(chan string, 64)}
	r.T.Cleanup(func() { resp.Body.Close() })
	go func() {
		in := bufio.NewReader(resp.Body)
		for {
			line, err := in.ReadString('\n')
			if line != "" {
				w.frames <- line
			}
			if err != nil {
				w.ended <- err
				return
			}
		}
	}()
	return w
}

// OpenWatch is a client's end of a watch.
type OpenWatch struct {
	t      testing.TB
	id     string
	frames chan string
	ended  chan error // io.EOF: cleanly
}

// WantEnd wants the watch to end cleanly.
func (w *OpenWatch) WantEnd() {
	w.t.Helper()
	limit := time.NewTimer(30 * time.Second)
	defer limit.Stop()
	select {
	case err := <-w.ended:
		if err != io.EOF {
			w.t.Errorf("the watch ended with %v, want a clean end", err)
		}
	case <-limit.C:
		w.t.Error("the watch was still open after 30 s")
	}
}

// WantOpen wants the watch to pass another event on.
func (w *OpenWatch) WantOpen(send func()) {
	w.t.Helper()
	send()
	limit := time.NewTimer(waitLimit)
	defer limit.Stop()
	select {
	case <-w.frames:
	case err := <-w.ended:
		w.t.Errorf("the watch has ended with %v, want it open", err)
	case <-limit.C:
		w.t.Error("no event came through the watch")
	}
}

// Greeting is what a tunnel begins with: a whole frame of a WebSocket.
const Greeting = "\x82\x08greeting"

// TunnelTo opens a tunnel with a token and waits for the greeting.
func (r *Shared) TunnelTo(token, path, offer string) *Wire {
	r.T.Helper()
	return r.Upgrade("proxy", path, Bearer(token)+offer)
}

// AnonymousTunnel opens a tunnel through a single listener.
func (r *Shared) AnonymousTunnel(listener string) *Wire {
	r.T.Helper()
	return r.Upgrade(listener, PodExec, WebSocket)
}

// Upgrade upgrades a connection to a listener and waits for the greeting.
func (r *Shared) Upgrade(listener, path, fields string) *Wire {
	r.T.Helper()
	w := r.Connect(listener)
	w.Send(Lines("GET " + path + " HTTP/1.1\nHost: localhost" + fields))
	if got := w.Receive("GET"); got.Code != 101 {
		r.T.Fatalf("upgrade: %d %s", got.Code, got.Body)
	}
	w.Expect(Greeting)
	return w
}

// WatchWith opens a watch with a client certificate and returns its connection
// and its answer.
func (r *Shared) WatchWith(certificate tls.Certificate) (*Wire, *http.Response) {
	r.T.Helper()
	w := r.Connect("tls", certificate)
	w.Send(Lines("GET " + Pods + "?watch=1 HTTP/1.1\nHost: localhost"))
	resp, err := http.ReadResponse(w.In, nil)
	if err != nil || resp.StatusCode != http.StatusOK {
		r.T.Fatalf("watch: %+v, %v", resp, err)
	}
	r.T.Cleanup(func() {
		w.Conn.Close() // else Close reads the rest of the watch
		resp.Body.Close()
	})
	return w, resp
}

// Watch opens a watch and returns its body as lines.
func (r *Relay) Watch(ctx context.Context, path string, headers ...string) (*http.Response, *bufio.Reader) {
	r.T.Helper()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, r.URL+path, nil)
	if err != nil {
		r.T.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		req.Header.Add(headers[i], headers[i+1])
	}
	resp, err := r.Client.Do(req)
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { resp.Body.Close() })
	return resp, bufio.NewReader(resp.Body)
}
