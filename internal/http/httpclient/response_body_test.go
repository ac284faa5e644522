package httpclient

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// scripted is a transport to a server that answers requests with these bytes, one request
// after the other, and then closes the connection. An empty answer is never given.
func scripted(t *testing.T, answers ...string) *Transport {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	transport, done := New(Options{Address: l.Addr().String()}), make(chan struct{})
	t.Cleanup(func() { l.Close(); transport.CloseConnections(); <-done })
	go func() {
		defer close(done)
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		in := bufio.NewReader(c)
		for _, responseWriter := range answers {
			if _, err := http.ReadRequest(in); err != nil {
				return
			}
			if io.WriteString(c, responseWriter); responseWriter == "" {
				in.ReadByte()
			}
		}
	}()
	return transport
}

func TestAwaitFindsABodyThatBreaksOffAtItsStart(t *testing.T) {
	const chunked = "Transfer-Encoding: chunked\r\n\r\n"
	for rest, want := range map[string]string{ // "!": an error
		"Content-Length: 2\r\n\r\nok":    "ok",
		"Content-Length: 2\r\n\r\no":     "!",
		"Content-Length: 9999\r\n\r\n":   "!",
		"Content-Length: 9999\r\n\r\nok": "ok",
		chunked:                          "!",
		chunked + "2\r\n":                "!",
		chunked + "2\r\nok":              "ok",
		chunked + "0\r\n\r\n":            "",
		"\r\n":                           "",
	} {
		resp, err := scripted(t, "HTTP/1.1 200 OK\r\n"+rest).Do(t.Context(), &Request{Method: "GET", Target: "/", Host: "a"})
		if err != nil {
			t.Fatal(err)
		}
		got := []byte("!")
		if resp.Body.(*body).Await() == nil {
			got, _ = io.ReadAll(resp.Body)
		}
		if resp.Body.Close(); string(got) != want {
			t.Errorf("%q: got %q, want %q", rest, got, want)
		}
	}
}

func TestOnlyAUsedConnectionIsDoubted(t *testing.T) {
	transport, r := scripted(t, "HTTP/1.1 204 No Content\r\n\r\n", ""), &Request{Method: "GET", Target: "/", Host: "a"}
	resp, late, err := transport.DoUnlessSilent(t.Context(), r, time.Nanosecond)
	if err != nil || late != nil {
		t.Fatalf("on a new connection: %v, %v", late, err)
	}
	resp.Body.Close()
	if _, late, err = transport.DoUnlessSilent(t.Context(), r, 200*time.Millisecond); late == nil || late.Ended() {
		t.Fatalf("on a used connection: %v, %v", late, err)
	}
	late.Cancel(io.EOF)
	if <-late.Done(); !late.Ended() || !late.Reused() {
		t.Errorf("ended: %t, reused: %t", late.Ended(), late.Reused())
	}
}
