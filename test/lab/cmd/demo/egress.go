package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"
)

// egress is an HTTP proxy to the lab's API servers, and one host's only way to them. Cutting
// it takes neither root nor a network namespace. POST /cut and /heal do that from outside.
type egress struct {
	url     string
	servers []string // host:port; it connects to nothing else
	server  *http.Server

	mu    sync.Mutex
	isCut bool              // guarded by mu
	open  map[net.Conn]bool // guarded by mu; to the servers
}

func startEgress(servers []string) (*egress, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	e := &egress{url: "http://" + ln.Addr().String(), servers: servers, open: map[net.Conn]bool{}}
	e.server = &http.Server{Handler: e, ReadHeaderTimeout: 5 * time.Second}
	go func() { _ = e.server.Serve(ln) }() // until stop
	return e, nil
}

func (e *egress) stop() {
	_ = e.server.Close() // nobody uses it any more
	e.cut(true)
}

// cut ends all tunnels and refuses new ones, or allows them again.
func (e *egress) cut(on bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.isCut = on; on {
		for c := range e.open {
			c.Close()
		}
	}
}

func (e *egress) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.Method == http.MethodPost && (r.URL.Path == "/cut" || r.URL.Path == "/heal"):
		e.cut(r.URL.Path == "/cut")
	case r.Method == http.MethodConnect && slices.Contains(e.servers, r.Host):
		e.tunnel(w, r)
	default:
		http.Error(w, "want POST /cut, POST /heal, or CONNECT to an API server of the lab", http.StatusBadRequest)
	}
}

func (e *egress) tunnel(w http.ResponseWriter, r *http.Request) {
	server, err := new(net.Dialer).DialContext(r.Context(), "tcp", r.Host)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer e.remove(server)
	if !e.add(server) {
		http.Error(w, "the way is cut", http.StatusBadGateway)
		return
	}
	client, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer client.Close()
	fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
	go func() {
		_, _ = io.Copy(server, buffered) // either end ends the tunnel
		server.Close()
	}()
	_, _ = io.Copy(client, server)
}

// add registers a connection, and reports whether the way is open.
func (e *egress) add(server net.Conn) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.open[server] = true
	return !e.isCut
}

func (e *egress) remove(server net.Conn) {
	server.Close()
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.open, server)
}
