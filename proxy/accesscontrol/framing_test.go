package accesscontrol_test

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// withSingles adds single listeners, which have no TLS.
func withSingles(r *testdaemon.Shared, cfg *config.Configuration) {
	single := func(name, address string) config.Listener {
		l := config.DefaultListener(name, address, "test")
		l.Filter = filter.Config{Disabled: true}
		return l
	}
	sock := single("single-sock", "unix://"+r.Path("single"))
	sock.SocketMode = config.DefaultSocketMode
	cfg.Listeners = append(cfg.Listeners, single("single", "127.0.0.1:0"), sock)
}

// everyListener returns the listeners of [testdaemon.StartShared] and withSingles, each with the header that
// authenticates a client there.
func everyListener() map[string]string {
	token := testdaemon.Bearer(testdaemon.AliceToken)
	all := map[string]string{"proxy": token, "tls": token, "single": "", "single-sock": ""}
	if runtime.GOOS == "linux" { // it identifies by UID
		all["sock"] = ""
	}
	return all
}

// TestAmbiguousFramingClosesTheConnection sends, on each kind of listener, a request
// whose end can be read in two ways, between two others: the one before is
// answered, the one in doubt with 400, and the one after it never is.
func TestAmbiguousFramingClosesTheConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withSingles)
	const chunks = "5\r\nhello\r\n0\r\n\r\n"
	for name, c := range map[string]struct{ fields, body string }{
		"a length beside chunks":         {"\nContent-Length: 15\nTransfer-Encoding: chunked", chunks},
		"chunks beside a length of 0":    {"\nTransfer-Encoding: chunked\nContent-Length: 0", chunks},
		"a bare LF in the head":          {"\nX: y\vTransfer-Encoding: chunked", chunks},
		"a bare LF in the body":          {"\nTransfer-Encoding: chunked", "5\nhello\r\n0\r\n\r\n"},
		"a bare LF in an extension":      {"\nTransfer-Encoding: chunked", "5;x\nhello\r\n0\r\n\r\n"},
		"a chunk that goes on":           {"\nTransfer-Encoding: chunked", "5\r\nhelloX0\r\n\r\n"},
		"a trailer without a colon":      {"\nTransfer-Encoding: chunked", "5\r\nhello\r\n0\r\nX\r\n\r\n"},
		"a bare LF after the last chunk": {"\nTransfer-Encoding: chunked", "5\r\nhello\r\n0;x\n\r\n"},
	} {
		for listener, identity := range everyListener() {
			mark := strings.ReplaceAll(listener+" "+name, " ", "-")
			w := r.Connect(listener)
			before := testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + identity)
			after := testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": after-" + mark + identity)
			head := testdaemon.Lines("POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + identity + c.fields)
			w.Send(before + strings.ReplaceAll(head, "\v", "\n") + c.body + after)
			all := w.Rest()
			if n := strings.Count(all, "HTTP/1.1 "); n != 2 || !strings.HasPrefix(all, "HTTP/1.1 200 ") || !strings.Contains(all, "HTTP/1.1 400 ") {
				t.Errorf("%s on %s: %d answers, want 200 and 400: %q", name, listener, n, all)
			}
			if arrived := r.Arrived("after-" + mark); len(arrived) != 0 {
				t.Errorf("%s on %s: what came after it arrived", name, listener)
			}
		}
	}
}

// TestAnUnusedUpgradeOfferClosesTheConnection has requests that become no tunnel
// offer one: what follows them is not watched, so nobody reads it as a request.
func TestAnUnusedUpgradeOfferClosesTheConnection(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withSingles)
	for name, offer := range map[string]string{
		"an offer":             "\nConnection: Upgrade\nUpgrade: websocket",
		"half an offer":        "\nUpgrade: websocket",
		"kept alive":           "\nConnection: keep-alive\nUpgrade: WebSocket",
		"a list":               "\nConnection: Upgrade\nUpgrade: h2c, SPDY/3.1",
		"another version":      "\nConnection: Upgrade\nUpgrade: websocket/13",
		"the second of two":    "\nConnection: Upgrade\nUpgrade: h2c\nUpgrade: spdy/2",
		"one that is too long": "\nConnection: Upgrade\nUpgrade: " + strings.Repeat("a", 5000) + "websocket",
	} {
		for what, request := range map[string]string{
			"a read":      "GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost",
			"a redirect":  "GET /api//v1 HTTP/1.1\nHost: localhost",
			"a refusal":   "GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nOrigin: http://evil.example",
			"OPTIONS *":   "OPTIONS * HTTP/1.1\nHost: localhost",
			"a small one": "POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0",
		} {
			for listener, identity := range everyListener() {
				mark := strings.ReplaceAll(listener+" "+name+" "+what, " ", "-")
				w := r.Connect(listener)
				w.Send(testdaemon.Lines(request+identity+offer) + testdaemon.Lines("GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+mark+identity))
				if all := w.Rest(); strings.Count(all, "HTTP/1.1 ") != 1 || !strings.Contains(strings.ToLower(all), "\r\nconnection: close\r\n") {
					t.Errorf("%s with %s on %s: got %q, want one answer and the connection's end", what, name, listener, all)
				}
				if arrived := r.Arrived(mark); len(arrived) != 0 {
					t.Errorf("%s with %s on %s: what came after it arrived", what, name, listener)
				}
			}
		}
	}
}

// TestTunnelsCarryAnyBytes has a tunnel on each kind of listener carry what would
// be refused in a request.
func TestTunnelsCarryAnyBytes(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withSingles)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	for listener, identity := range everyListener() {
		for _, offer := range []string{testdaemon.WebSocket, "\nConnection: Upgrade\nUpgrade: SPDY/3.1"} {
			w := r.Upgrade(listener, testdaemon.PodExec, identity+offer)
			for _, part := range []string{"\n\n \n", "POST / HTTP/1.1\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", "\x00\r\n"} {
				w.Send(part)
				w.Expect(part)
			}
		}
	}
}

// TestProxiedStreamsAreFullDuplex has a pod behind services/proxy answer while
// the request's body is still under way, as gRPC and its like do.
func TestProxiedStreamsAreFullDuplex(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withSingles)
	const path = "/api/v1/namespaces/team-a/services/s:80/proxy/chat"
	r.Handle("POST "+path, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		control := http.NewResponseController(w)
		if err := control.EnableFullDuplex(); err != nil {
			t.Error(err)
		}
		w.WriteHeader(http.StatusOK)
		_ = control.Flush()
		heard := make([]byte, 100)
		for {
			n, err := q.Body.Read(heard)
			if n > 0 {
				_, _ = fmt.Fprintf(w, "<%s>", heard[:n])
				_ = control.Flush()
			}
			if err != nil {
				return
			}
		}
	}))
	for listener, identity := range everyListener() {
		w := r.Connect(listener)
		w.Send(testdaemon.Lines("POST " + path + " HTTP/1.1\nHost: localhost\nTransfer-Encoding: chunked" + identity))
		resp, err := http.ReadResponse(w.In, nil)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %+v, %v", listener, resp, err)
		}
		for _, said := range []string{"one", "two", "three"} {
			w.Send(fmt.Sprintf("%x\r\n%s\r\n", len(said), said))
			heard := make([]byte, len(said)+2)
			if _, err := io.ReadFull(resp.Body, heard); err != nil || string(heard) != "<"+said+">" {
				t.Fatalf("%s: heard %q, %v", listener, heard, err)
			}
		}
		w.Send("0\r\n\r\n")
		if rest, err := io.ReadAll(resp.Body); err != nil || len(rest) != 0 {
			t.Errorf("%s: at the end %q, %v", listener, rest, err)
		}
		resp.Body.Close()
	}
}
