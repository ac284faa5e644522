package testdaemon

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// WantStatus checks that an answer of kuberelay's own is a Kubernetes Status.
func WantStatus(t testing.TB, got WireReply, code int, reason metav1.StatusReason) metav1.Status {
	t.Helper()
	var s metav1.Status
	if err := json.Unmarshal([]byte(got.Body), &s); err != nil {
		t.Fatalf("answer %d %q is no Status: %v", got.Code, got.Body, err)
	}
	if got.Code != code || s.Kind != "Status" || s.APIVersion != "v1" || s.Status != "Failure" || int(s.Code) != code ||
		s.Reason != reason || s.Message == "" || s.Details == nil || len(s.Details.Causes) == 0 || s.Details.Causes[0].Type == "" {
		t.Fatalf("answer %d %q, want a Status with %d %s and causes", got.Code, got.Body, code, reason)
	}
	if got.Header.Get("Content-Type") != "application/json" || got.Header.Get("Audit-Id") == "" {
		t.Errorf("header %v, want application/json and an Audit-Id", got.Header)
	}
	return s
}

// WebSocket and SPDY are the fields that offer to switch to each protocol.
const (
	WebSocket = "\nConnection: keep-alive, Upgrade\nUpgrade: websocket\nSec-WebSocket-Version: 13\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ=="
	SPDY      = "\nConnection: Upgrade\nUpgrade: SPDY/3.1\nX-Stream-Protocol-Version: v4.channel.k8s.io"
)

// Expect reads exactly these bytes.
func (w *Wire) Expect(want string) {
	w.t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(w.In, got); err != nil || string(got) != want {
		w.t.Fatalf("read %q %v, want %q", got[:n], err, want)
	}
}

// Wire is one client connection, byte by byte.
type Wire struct {
	t    testing.TB
	Conn net.Conn
	In   *bufio.Reader
	all  bytes.Buffer // everything that came
	from int          // where in all the next response begins
}

// Dial opens a client connection to the relay.
func (r *Relay) Dial(t testing.TB) *Wire {
	t.Helper()
	addr := r.Daemon.Addr("proxy")
	conn, err := testnet.Dialer(r.T)(t.Context(), addr.Network(), addr.String())
	if err != nil {
		t.Fatal(err)
	}
	return newWire(t, conn)
}

func newWire(t testing.TB, conn net.Conn) *Wire {
	t.Cleanup(func() { conn.Close() })
	w := &Wire{t: t, Conn: conn}
	w.In = bufio.NewReader(io.TeeReader(conn, &w.all))
	w.renewDeadline()
	return w
}

// renewDeadline limits one step of a test, however long the test is.
func (w *Wire) renewDeadline() {
	_ = w.Conn.SetDeadline(time.Now().Add(waitLimit)) // fails as the next read or write does
}

// Send writes bytes as they are, and sets the deadline for what comes in return.
func (w *Wire) Send(raw string) {
	w.t.Helper()
	w.renewDeadline()
	if _, err := io.WriteString(w.Conn, raw); err != nil {
		w.t.Fatal(err)
	}
}

// Try sends a request, written as for [Lines], and reads the head of the response. It returns nil
// if the connection fails. It is for requests that a busy machine may send too late, such as with
// a certificate that is about to expire. The body ends with the connection.
func (w *Wire) Try(request string) *http.Response {
	w.renewDeadline()
	if _, err := io.WriteString(w.Conn, Lines(request)); err != nil {
		return nil
	}
	resp, _ := http.ReadResponse(w.In, nil) // nil after an error
	return resp
}

// WireReply is one final response and what came before it.
type WireReply struct {
	Code    int
	Proto   string
	Header  http.Header
	Trailer http.Header
	Body    string
	Err     error            // of the body
	Raw     string           // the final response's bytes
	Interim []*http.Response // 1xx
}

// Head is the response's head without its Date, in the order of the wire.
func (r WireReply) Head() string {
	head, _, _ := strings.Cut(r.Raw, "\r\n\r\n")
	lines := strings.Split(head, "\r\n")
	return strings.Join(slices.DeleteFunc(lines, func(l string) bool { return strings.HasPrefix(l, "Date: ") }), "\n")
}

// Receive reads one response to a request of the method.
func (w *Wire) Receive(method string) WireReply {
	w.t.Helper()
	var got WireReply
	for {
		w.from = w.all.Len() - w.In.Buffered()
		resp, err := http.ReadResponse(w.In, &http.Request{Method: method})
		if err != nil {
			w.t.Fatalf("no response: %v; after it came %q", err, w.all.String()[w.from:])
		}
		if resp.StatusCode < 200 && resp.StatusCode != http.StatusSwitchingProtocols {
			got.Interim = append(got.Interim, resp)
			continue
		}
		if resp.StatusCode != http.StatusSwitchingProtocols {
			body, err := io.ReadAll(resp.Body)
			got.Body, got.Err = string(body), err
			resp.Body.Close()
		}
		got.Code, got.Proto, got.Header, got.Trailer = resp.StatusCode, resp.Proto, resp.Header, resp.Trailer
		got.Raw = w.all.String()[w.from : w.all.Len()-w.In.Buffered()]
		return got
	}
}

// Serves proves that the connection is still open for requests.
func (w *Wire) Serves() {
	w.t.Helper()
	w.Send("GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if got := w.Receive("GET"); got.Code != 200 {
		w.t.Errorf("the next request on the connection: %d %s, want 200", got.Code, got.Body)
	}
}

// Ended waits for the connection's end, and fails when anything comes before.
func (w *Wire) Ended() {
	w.t.Helper()
	if rest := w.Rest(); rest != "" {
		w.t.Errorf("before the connection's end came %q", rest)
	}
}

// Ask sends one request, written as for [lines], on a connection of its own.
func (r *Relay) Ask(t testing.TB, request string) WireReply {
	t.Helper()
	w := r.Dial(t)
	defer w.Conn.Close()
	w.Send(Lines(request))
	method, _, _ := strings.Cut(request, " ")
	return w.Receive(method)
}

// Lines is a request's head as it goes over the wire: one line of it for each
// line of the text, and the empty line.
func Lines(text string) string {
	return strings.ReplaceAll(strings.TrimSpace(text), "\n", "\r\n") + "\r\n\r\n"
}

// Rest is everything up to the connection's end.
func (w *Wire) Rest() string {
	w.t.Helper()
	w.renewDeadline()
	rest, err := io.ReadAll(w.In)
	var timeout net.Error
	if errors.As(err, &timeout) && timeout.Timeout() {
		w.t.Fatalf("the connection stays open after %q", rest)
	}
	return string(rest)
}

// Echoes proves that a tunnel is open.
func (w *Wire) Echoes() {
	w.t.Helper()
	w.Send("hello")
	w.Expect("hello")
}
