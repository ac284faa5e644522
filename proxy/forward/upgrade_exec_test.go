package forward_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/spdystream/spdy"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// execProtocol has the bytes of an exec session in one protocol.
type execProtocol struct {
	name, offer   string
	target        string
	opens, reply  string // the first bytes of the client and of the server
	added         string // what kuberelay sends after the reply
	row, finished string
}

func execProtocols() (webSocket, overSPDY execProtocol) {
	framed := func(frames ...spdy.Frame) string {
		var b bytes.Buffer
		framer, _ := spdy.NewFramer(&b, nil)
		for _, f := range frames {
			framer.WriteFrame(f)
		}
		return b.String()
	}
	open := func(id spdy.StreamId, kind string) spdy.Frame {
		return &spdy.SynStreamFrame{StreamId: id, Headers: http.Header{"streamType": {kind}}}
	}
	webSocket = execProtocol{
		name: "WebSocket", target: testdaemon.PodExec + "?stderr=true", offer: testdaemon.WebSocket + "\nSec-WebSocket-Protocol: v5.channel.k8s.io",
		reply: "\x82\x01\x01", row: "\x82\x0b\x01a long row", finished: "\x82\x03\x03{}\x88\x02\x03\xe8",
	}
	return webSocket, execProtocol{
		name: "SPDY", target: testdaemon.PodExec, offer: testdaemon.SPDY,
		opens:    framed(open(1, "error"), open(3, "stdout")),
		reply:    framed(&spdy.SynReplyFrame{StreamId: 1}),
		added:    framed(&spdy.DataFrame{StreamId: 1, Data: []byte(" ")}),
		row:      framed(&spdy.DataFrame{StreamId: 3, Data: []byte("a long row")}),
		finished: framed(&spdy.DataFrame{StreamId: 1, Data: []byte("{}")}),
	}
}

// execSession is a running command, of which a test plays both sides.
type execSession struct {
	*testdaemon.Shared
	client *testdaemon.Wire
	server net.Conn
}

// startExec returns a session whose client has got one row of output.
func startExec(t *testing.T, p execProtocol, recorded bool) execSession {
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		if recorded {
			cfg.Recording.Directory = r.Path("sessions")
			testdaemon.ClientOf(cfg, "alice").Grants[0].Record = true
		}
	})
	servers := make(chan net.Conn, 1)
	path, _, _ := strings.Cut(p.target, "?")
	r.Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		conn, in, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		io.WriteString(conn, testdaemon.Lines("HTTP/1.1 101 Switching Protocols"+p.offer))
		io.CopyN(io.Discard, in, int64(len(p.opens)))
		servers <- conn
		io.Copy(io.Discard, in)
	}))
	client := r.Connect("proxy")
	client.Send(testdaemon.Lines("GET " + p.target + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken) + p.offer))
	if got := client.Receive("GET"); got.Code != http.StatusSwitchingProtocols {
		t.Fatalf("upgrade: %d %s", got.Code, got.Body)
	}
	client.Send(p.opens)
	s := execSession{r, client, <-servers}
	io.WriteString(s.server, p.reply+p.row)
	client.Expect(p.reply + p.added + p.row)
	return s
}

const terminalProtocol = "WebSocket with a terminal"

// eachExec runs a test over both protocols, with and without a recording.
func eachExec(t *testing.T, name string, test func(*testing.T, execProtocol, execSession)) {
	webSocket, overSPDY := execProtocols()
	terminal := webSocket
	terminal.name, terminal.target = terminalProtocol, testdaemon.PodExec+"?tty=1"
	for _, p := range []execProtocol{webSocket, terminal, overSPDY} {
		for _, recorded := range []bool{false, true} {
			testnet.Run(t, fmt.Sprintf("%s over %s, recorded %t", name, p.name, recorded), func(t *testing.T) {
				test(t, p, startExec(t, p, recorded))
			})
		}
	}
}

func TestACutExecIsToldWhy(t *testing.T) {
	t.Parallel()
	for why, cut := range map[string]func(execSession){
		"the client was revoked":                func(s execSession) { s.Revoke("alice") },
		"the connection to the server was lost": func(s execSession) { s.server.Close() },
		"kuberelay is shutting down": func(s execSession) {
			ctx, cancel := context.WithTimeout(s.T.Context(), time.Second)
			defer cancel()
			s.Daemon.Stop(ctx)
		},
	} {
		eachExec(t, why, func(t *testing.T, p execProtocol, s execSession) {
			cut(s)
			rest := s.client.Rest()
			abnormalClose := strings.HasPrefix(rest, "\x88") && !strings.Contains(rest, "\x03\xe8")
			if !strings.Contains(rest, why) || !abnormalClose && !strings.Contains(rest, `"status":"Failure"`) {
				t.Errorf("the client got %q, want a failure with the reason", rest)
			}
			// The Python client would take a close frame for the end of the output.
			if p.name == "WebSocket" && (!strings.Contains(rest, "\x02kuberelay has ended the exec session: "+why) || !strings.HasSuffix(rest, "}")) {
				t.Errorf("the client got %q, want the reason on stderr too, and no close frame", rest)
			}
		})
	}
}

func TestAFinishedExecGetsNoReason(t *testing.T) {
	t.Parallel()
	eachExec(t, "exit", func(t *testing.T, p execProtocol, s execSession) {
		io.WriteString(s.server, p.finished)
		s.server.Close()
		if rest := s.client.Rest(); rest != p.finished {
			t.Errorf("the client got %q, want %q", rest, p.finished)
		}
	})
}

func TestAnExecOverSPDYBelowAnotherPathGetsTheSpace(t *testing.T) {
	t.Parallel()
	_, p := execProtocols()
	p.target = "/api/v1/namespaces/team-a/services/inner/proxy" + testdaemon.PodExec
	testnet.Test(t, func(t *testing.T) { startExec(t, p, false) }) // which expects it
}

// Bulk output is nearly always in the middle of a frame.
func TestAnExecThatIsEndedInAFrameGetsOnlyItsRest(t *testing.T) {
	t.Parallel()
	webSocket, overSPDY := execProtocols()
	for _, p := range []execProtocol{webSocket, overSPDY} {
		for _, restComes := range []bool{true, false} {
			testnet.Run(t, fmt.Sprintf("%s, the rest comes: %t", p.name, restComes), func(t *testing.T) {
				s := startExec(t, p, false)
				begun, rest := p.row[:10], p.row[10:]
				io.WriteString(s.server, begun)
				s.client.Expect(begun)
				s.Revoke("alice")
				synctest.Wait()
				if !restComes {
					s.client.Ended()
					return
				}
				io.WriteString(s.server, rest+p.row+p.finished)
				reason, whole := strings.CutPrefix(s.client.Rest(), rest)
				if !whole || !strings.Contains(reason, "revoked") || strings.Contains(reason, "row") {
					t.Errorf("the frame is whole: %t; then came %q, want only the reason", whole, reason)
				}
			})
		}
	}
}

// These versions report success by sending nothing.
func TestAnExecBeforeVersion4OfSPDYIsUnchanged(t *testing.T) {
	t.Parallel()
	_, p := execProtocols()
	p.offer = strings.Replace(p.offer, "v4", "v3", 1)
	p.added = ""
	for _, recorded := range []bool{false, true} {
		testnet.Run(t, fmt.Sprint("recorded ", recorded), func(t *testing.T) {
			s := startExec(t, p, recorded)
			s.server.Close()
			s.client.Ended()
		})
	}
}
