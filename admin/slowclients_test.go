package admin

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// startLarge starts a server whose metrics and status have at least size bytes each. With
// a few megabytes, they do not fit into a connection's buffers.
func startLarge(t *testing.T, size int) *Server {
	t.Helper()
	text := strings.Repeat("x", size)
	s := newServer(t, func(o *Options) {
		o.Status = func() Status { return Status{Version: text} }
		o.Registry.MustRegister(prometheus.NewGauge(prometheus.GaugeOpts{Name: "large", Help: text}))
	})
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return s
}

// unread returns a response whose body is still on its way.
func unread(t *testing.T, s *Server, path string) *http.Response {
	t.Helper()
	c, err := net.Dial("tcp", s.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(time.Minute))
	io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n")
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestClientsThatDoNotReadKeepNobodyOut(t *testing.T) {
	s := startLarge(t, maxUnsent/(maxScrapes+1))
	s.limiter.SetLimit(maxScrapes)
	for range maxScrapes + 1 {
		if r := unread(t, s, "/metrics"); r.StatusCode != http.StatusOK {
			t.Fatalf("/metrics: %s", r.Status)
		}
	}
	if r := unread(t, s, "/readyz"); r.StatusCode != http.StatusOK {
		t.Errorf("/readyz: %s", r.Status)
	}
}

func TestTheOldestUnreadResponseMakesRoom(t *testing.T) {
	s := startLarge(t, maxUnsent/2)
	first, second := unread(t, s, "/"), unread(t, s, "/")
	if n, err := io.Copy(io.Discard, second.Body); err != nil {
		t.Errorf("the second response ends after %d bytes: %v", n, err)
	}
	if _, err := io.Copy(io.Discard, first.Body); err == nil {
		t.Errorf("both responses were kept, although they have more than %d bytes", maxUnsent)
	}
}

func TestABufferedResponseTakesLittleMoreThanItsSize(t *testing.T) {
	var r response
	var want []byte
	for i := range 600 {
		part := bytes.Repeat([]byte{byte(i)}, 10*i)
		r.Write(part)
		want = append(want, part...)
	}
	allocated := 0
	for _, chunk := range r.body {
		allocated += cap(chunk)
	}
	if !bytes.Equal(slices.Concat(r.body...), want) || r.size != len(want) || allocated > len(want)+2*chunkSize {
		t.Errorf("of %d bytes, it counts %d and allocates %d, or has others", len(want), r.size, allocated)
	}
}
