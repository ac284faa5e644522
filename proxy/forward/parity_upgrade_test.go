package forward_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// A tunnel carries bytes that arrive with the request, with the 101, and later. Closing either side
// closes the other.
func TestParityUpgradeEchoes(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartParity(t)
		r.Handle("*", fakeapi.Upgrade("greeting"))
		for name, offer := range map[string]string{"websocket": testdaemon.WebSocket, "SPDY/3.1": testdaemon.SPDY} {
			for _, method := range []string{"GET", "POST"} {
				mark := name + method
				w := r.Dial(t)
				w.Send(testdaemon.Lines(method+" "+testdaemon.PortForward+"?ports=1%2C2;x HTTP/1.1\nHost: localhost\nOrigin: http://localhost\nSec-WebSocket-Protocol: v5.channel.k8s.io, base64url.bearer.authorization.k8s.io.eA\n"+
					testdaemon.MarkHeader+": "+mark+offer) + "early ")
				got := w.Receive(method)
				if got.Code != 101 || got.Header.Get("Upgrade") != name ||
					got.Header.Get("Sec-Websocket-Protocol") != "v5.channel.k8s.io" {
					t.Fatalf("%s: answer %d %v %q", mark, got.Code, got.Header, got.Body)
				}
				if name == "websocket" && got.Header.Get("Sec-Websocket-Accept") != "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=" {
					t.Errorf("%s: the key was not answered: %v", mark, got.Header)
				}
				w.Expect("greetingearly ")
				w.Send("late")
				w.Expect("late")
				w.Conn.Close()

				q := r.One(mark)
				if q.Target != testdaemon.PortForward+"?ports=1%2C2;x" || q.Host != r.Servers[0].Addr ||
					q.Proto != "HTTP/1.1" || q.Reused {
					t.Errorf("%s: the request arrived as %s at %q over %s, reused %t", mark, q.Target, q.Host, q.Proto, q.Reused)
				}
				want := http.Header{
					"Authorization": {"Bearer " + testdaemon.Token}, "User-Agent": {ownUserAgent},
					"X-Forwarded-For": {"127.0.0.1"},
					"Connection":      {"Upgrade"}, "Upgrade": {name}, "Origin": {"http://localhost"},
					"Sec-Websocket-Protocol": {"v5.channel.k8s.io, base64url.bearer.authorization.k8s.io.eA"},
				}
				if name == "websocket" {
					want = merge(want, http.Header{"Sec-Websocket-Version": {"13"},
						"Sec-Websocket-Key": {"dGhlIHNhbXBsZSBub25jZQ=="}})
				} else {
					want.Set("X-Stream-Protocol-Version", "v4.channel.k8s.io")
				}
				if method == "POST" {
					want.Set("Content-Length", "0")
				}
				q.Header.Del("Audit-Id")
				q.Header.Del("Kuberelay-Via")
				q.Header.Del(testdaemon.MarkHeader)
				if diff := cmp.Diff(want, q.Header); diff != "" {
					t.Errorf("%s: headers, - want + got:\n%s", mark, diff)
				}
			}
		}
		r.Servers[0].AwaitDone("GET "+testdaemon.PortForward, 2) // the server saw the client leave
		r.Servers[0].AwaitDone("POST "+testdaemon.PortForward, 2)

		w := r.Dial(t)
		w.Send(testdaemon.Lines("GET " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
		if got := w.Receive("GET"); got.Code != 101 {
			t.Fatal(got)
		}
		w.Expect("greeting")
		r.Servers[0].CutConnections()
		w.Ended()
	})
}

// TestParitySwitchIsVerbatim passes the 101 to the byte, whatever its spelling.
func TestParitySwitchIsVerbatim(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartParity(t)
		const headers = "HTTP/1.1 101 As You Like\r\nupgrade: WebSocket\r\nX-Z: 1\r\nCONNECTION:Upgrade\r\nSec-WebSocket-Accept:   x\r\nX-A: 2\r\nX-A: 3\r\n\r\n"
		r.Handle("GET "+testdaemon.PortForward, testdaemon.Verbatim(headers+"bytes"))
		w := r.Dial(t)
		w.Send(testdaemon.Lines("GET " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
		if got := w.Rest(); got != headers+"bytes" {
			t.Errorf("got %q, want %q", got, headers+"bytes")
		}
	})
}

// Only some upgrade offers are forwarded. Other requests are sent without their offer.
func TestParityWhatIsUpgraded(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartParity(t)
		r.Handle("*", http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
			if q.Header.Get("Upgrade") != "" {
				fakeapi.Upgrade("").ServeHTTP(w, q)
				return
			}
			fakeapi.Text(200, "plain").ServeHTTP(w, q)
		}))
		const upgraded, plain = true, false
		for i, c := range []struct {
			start, headers string
			want           bool
		}{
			{"GET " + testdaemon.PortForward, testdaemon.WebSocket, upgraded},
			{"GET " + testdaemon.PortForward, testdaemon.SPDY, upgraded},
			{"GET " + testdaemon.PortForward, "\nConnection: upgrade\nUpgrade: WebSocket", upgraded},
			{"GET " + testdaemon.PortForward, "\nConnection: Upgrade\nUpgrade: h2c, websocket", upgraded},
			{"GET " + testdaemon.PortForward, "\nConnection: Upgrade\nUpgrade: h2c\nUpgrade: websocket", upgraded},
			{"GET " + testdaemon.PortForward,
				"\nConnection: Upgrade, HTTP2-Settings\nUpgrade: h2c\nHTTP2-Settings: AAMAAABkAAQAoAAAAAIAAAAA", plain},
			{"GET " + testdaemon.PortForward, "\nConnection: Upgrade\nUpgrade: SPDY/2", plain},
			{"GET " + testdaemon.PortForward, "\nConnection: Upgrade\nUpgrade: websocketx", plain},
			{"GET " + testdaemon.PortForward, "\nConnection: Upgrade", plain},
			{"GET " + testdaemon.PortForward, "\nUpgrade: websocket", plain},
			{"GET " + testdaemon.PortForward, "\nConnection: keep-alive\nUpgrade: websocket", plain},
			{"GET /api/v1/namespaces/x/pods/p/log?follow=1", testdaemon.WebSocket, upgraded},
			{"GET /api/v1/namespaces/x/pods/p:80/proxy/ws", testdaemon.WebSocket, upgraded},
			{"GET /api/v1/namespaces/x/services/s/proxy/", testdaemon.WebSocket, upgraded},
			{"GET /api/v1/nodes/n/proxy/portForward/x/p", testdaemon.WebSocket, upgraded},
			{"GET /api/v1/pods?watch=1", testdaemon.WebSocket, upgraded},
			{"GET /api/v1/watch/pods", testdaemon.WebSocket, upgraded},
			{"GET /api/v1/pods", testdaemon.WebSocket, plain},
			{"GET /api/v1/namespaces/x/pods/p", testdaemon.WebSocket, plain},
			{"GET /api/v1/namespaces/x/pods/p/status", testdaemon.WebSocket, plain},
			{"GET /apis/apps/v1/namespaces/x/deployments/d/scale", testdaemon.WebSocket, plain},
			{"POST /api/v1/namespaces", testdaemon.SPDY, plain},
			{"GET /version", testdaemon.WebSocket, plain},
			{"GET /metrics", testdaemon.WebSocket, plain},
			{"GET /", testdaemon.WebSocket, plain},
		} {
			mark := fmt.Sprint("offer ", i)
			w := r.Dial(t)
			w.Send(testdaemon.Lines(c.start + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": " + mark + c.headers))
			got := w.Receive("GET")
			q := r.One(mark)
			if c.want == upgraded {
				if offers := q.Header.Values("Upgrade"); got.Code != 101 || len(offers) != 1 ||
					strings.EqualFold(offers[0], "h2c") {
					t.Errorf("%s %q: answer %d, upstream was offered %q; want 101 for the one protocol that passes",
						c.start, c.headers, got.Code, offers)
				}
				w.Conn.Close()
				continue
			}
			if got.Code != 200 || got.Body != "plain" {
				t.Errorf("%s %q: answer %d %q, want it handled as plain", c.start, c.headers, got.Code, got.Body)
			}
			for _, name := range []string{"Upgrade", "Connection", "Http2-Settings"} {
				if v := q.Header.Get(name); v != "" {
					t.Errorf("%s %q: upstream got %s: %s", c.start, c.headers, name, v)
				}
			}
			if strings.Contains(c.headers, "websocket") || strings.Contains(c.headers, "SPDY") {
				w.Ended() // what follows such an offer may be no HTTP
				continue
			}
			w.Serves()
		}
		// HTTP/1.0 has no upgrades (RFC 9110, section 7.8).
		if got := r.Ask(t, "GET "+testdaemon.PortForward+" HTTP/1.0\nHost: localhost"+testdaemon.WebSocket); got.Code != 200 || got.Body != "plain" {
			t.Errorf("HTTP/1.0: answer %d %q, want it handled as plain", got.Code, got.Body)
		}
	})
}

// TestParityAggregatedAPIsUpgrade lets the subresources of an aggregated API
// switch protocols, as KubeVirt's console does, once it is known to be one.
func TestParityAggregatedAPIsUpgrade(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		const console = "/apis/metrics.k8s.io/v1beta1/namespaces/x/machines/m/console"
		r.Handle("GET "+console, fakeapi.Upgrade("login:"))
		awaitAggregated(r, "/apis/metrics.k8s.io/v1beta1/nodes")
		w := r.Dial(t)
		w.Send(testdaemon.Lines("GET " + console + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
		if got := w.Receive("GET"); got.Code != 101 {
			t.Fatalf("response %d %q, want 101", got.Code, got.Body)
		}
		w.Expect("login:")
	})
}

// awaitAggregated waits until the daemon knows an API group to be another
// server's: its 503s are then passed and not retried as the API server's own.
func awaitAggregated(r *testdaemon.Relay, path string) {
	r.T.Helper()
	r.Handle("GET "+path, fakeapi.Aggregated503())
	if got := r.Do("GET", path, ""); got.Code != 503 {
		r.T.Fatalf("%s: %d %q, want 503", path, got.Code, got.Body)
	}
}

// After a failed upgrade, the connection is closed. Bytes that follow the request must never be read
// as another request (CVE-2018-1002105).
func TestParityFailedUpgrades(t *testing.T) {
	t.Parallel()
	const target = "GET " + testdaemon.PortForward
	smuggled := testdaemon.Lines("DELETE /api/v1/namespaces/x HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": smuggled")
	quick := func(cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = 10 * time.Millisecond
	}
	for name, c := range map[string]struct {
		response http.Handler
		request  string // after the offer
		code     int
		body     string // part of it
		status   bool   // it is a Status of ours
	}{
		"200": {fakeapi.Text(200, "no"), "", 500, "invalid upgrade response: status code 200\n", false},
		"302": {fakeapi.Respond(302, "", "Location", "https://evil.example/"), "", 500,
			"invalid upgrade response: status code 302\n", false},
		"403":       {fakeapi.Respond(403, "denied", "X-A", "b", "Content-Type", "text/x"), "", 403, "denied", false},
		"500":       {fakeapi.Text(500, "error dialing backend"), "", 500, "error dialing backend", false},
		"426":       {fakeapi.Respond(426, "", "Upgrade", "SPDY/3.1", "Connection", "Upgrade"), "", 426, "", false},
		"hang-up":   {fakeapi.Hangup(), "", 502, `"kind":"Status"`, true},
		"malformed": {testdaemon.Verbatim("HTTP/1.1 101\x01\r\n\r\n"), "", 502, `"kind":"Status"`, true},
		"a body":    {fakeapi.Upgrade(""), "\nContent-Length: 7", 400, "an upgrade request cannot have a body", true},
		"chunks":    {fakeapi.Upgrade(""), "\nTransfer-Encoding: chunked", 400, "an upgrade request cannot have a body", true},
		"down":      {nil, "", 503, `"kind":"Status"`, true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.StartParity(t, quick)
			if c.response != nil {
				r.Handle(target, c.response)
			} else {
				r.Servers[0].Down()
			}
			w := r.Dial(t)
			w.Send(testdaemon.Lines(target+" HTTP/1.1\nHost: localhost"+testdaemon.WebSocket+c.request) + smuggled)
			got := w.Receive("GET")
			if got.Code != c.code || !strings.Contains(got.Body, c.body) {
				t.Errorf("response %d %q, want %d with %q", got.Code, got.Body, c.code, c.body)
			}
			if c.status && got.Header.Get("Audit-Id") == "" {
				t.Errorf("header %v, want an Audit-Id", got.Header)
			}
			if name == "403" && (got.Header.Get("X-A") != "b" || got.Header.Get("Content-Type") != "text/x") {
				t.Errorf("header %v, want the upstream's", got.Header)
			}
			if got.Header.Get("Location") != "" || got.Header.Get("Upgrade") != "" {
				t.Errorf("header %v", got.Header)
			}
			w.Ended()
			if n := len(r.Seen("smuggled")); n != 0 {
				t.Errorf("%d requests were made of what the client sent after its offer", n)
			}
			if n := r.Received(target); c.code == 400 && n != 0 {
				t.Errorf("%d requests went upstream", n)
			}
		})
	}
}

// A client that leaves before the 101 cancels the upstream request.
func TestParityUpgradeClientLeaves(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartParity(t)
		r.Handle("GET "+testdaemon.PortForward, fakeapi.Never())
		w := r.Dial(t)
		w.Send(testdaemon.Lines("GET " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
		r.Servers[0].Await("GET "+testdaemon.PortForward, 1)
		w.Conn.Close()
		r.Servers[0].AwaitDone("GET "+testdaemon.PortForward, 1)
	})
}

// TestParityUpgradesAreCounted shows a tunnel in the status while it lasts, and
// frees its place in the balancer.
func TestParityUpgradesAreCounted(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartParity(t, func(cfg *config.Configuration) { cfg.Clusters[0].Balancer.Policy = balancer.Policy("least-request") })
		r.Handle("GET "+testdaemon.PortForward, fakeapi.Upgrade("hi"))
		w := r.Dial(t)
		w.Send(testdaemon.Lines("GET " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
		w.Receive("GET")
		w.Expect("hi")
		if f := r.Daemon.Status().InFlight; f.Upgrades != 1 || f.Requests != 0 {
			t.Errorf("in flight %+v, want one upgrade", f)
		}
		awaitStreams(r, 1)
		w.Conn.Close()
		r.Servers[0].AwaitDone("GET "+testdaemon.PortForward, 1)
		awaitStreams(r, 0)
	})
}

// awaitStreams waits until the first server has n streams and no short request, and n upgrades are in
// flight.
func awaitStreams(r *testdaemon.Relay, n int64) {
	r.T.Helper()
	r.Await(fmt.Sprintf("%d streams and no request", n), func() bool {
		s := r.State(0)
		return s.Streams == n && s.InFlight == 0 && r.Daemon.Status().InFlight.Upgrades == n
	})
}
