package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"
)

// wire is a client's connection to a listener.
type wire struct {
	net.Conn
	tcp  *net.TCPConn
	rd   *bufio.Reader
	door door
}

// patience is how long a client waits for anything.
const waitLimit = 60 * time.Second

func (s *storm) dial(d door) (*wire, error) {
	c, err := net.DialTimeout("tcp", d.address, waitLimit)
	if err != nil {
		return nil, err
	}
	w := &wire{Conn: c, tcp: c.(*net.TCPConn), door: d}
	_ = c.SetDeadline(time.Now().Add(waitLimit)) // of what a client does at a time
	if d.tls {
		w.Conn = tls.Client(c, &tls.Config{RootCAs: s.authority.Pool(), ServerName: "localhost", MinVersion: tls.VersionTLS12, NextProtos: []string{"http/1.1"}})
	}
	w.rd = bufio.NewReader(w.Conn)
	return w, nil
}

// head writes a request's head, up to the fields that the caller adds.
func (w *wire) head(p person, e *entry, path string) string {
	auth := ""
	if w.door.shared {
		auth = "Authorization: Bearer " + p.token + "\r\n"
	}
	return fmt.Sprintf("%s /api/v1/namespaces/%s/%s HTTP/1.1\r\nHost: %s\r\n%s", e.method, e.id, path, w.door.address, auth)
}

// who is the user that the cluster sees for a person's requests through this
// listener.
func (w *wire) who(p person) string {
	if w.door.shared {
		return p.who
	}
	return everyone
}

// answer reads the next final answer, whose body is still to be read.
func (w *wire) answer(method string) (*http.Response, error) {
	for {
		resp, err := http.ReadResponse(w.rd, &http.Request{Method: method})
		if err != nil {
			return nil, err
		}
		if resp.StatusCode >= 200 || resp.StatusCode == 101 {
			return resp, nil
		}
	}
}

// read reads the next answer whole.
func (w *wire) read(method string) (*http.Response, []byte, error) {
	resp, err := w.answer(method)
	if err != nil {
		return nil, nil, err
	}
	body, err := io.ReadAll(resp.Body)
	return resp, body, err
}

// farewells are the ways in which a client disconnects.
var farewells = []string{"closed", "reset", "half-closed"}

func (s *storm) leave(w *wire, rng *rand.Rand) string {
	how := farewells[rng.IntN(len(farewells))]
	s.count("client connection " + how)
	switch how {
	case "reset":
		_ = w.tcp.SetLinger(0)
	case "half-closed":
		_ = w.tcp.CloseWrite() // the other side may have closed it
		_ = w.SetReadDeadline(time.Now().Add(time.Duration(rng.IntN(300)) * time.Millisecond))
		_, _ = io.Copy(io.Discard, io.LimitReader(w.tcp, 1<<20))
	}
	_ = w.tcp.Close()
	return how
}

// isStatus reports whether a body is kuberelay's own answer, a Status.
func isStatus(body []byte) bool {
	return strings.Contains(string(body), `"kind":"Status"`)
}
