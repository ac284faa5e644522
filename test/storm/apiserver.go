package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
)

// apiServer is one API server of the cluster, over TLS. It speaks HTTP/1.1 with
// a parser of its own, since it must see how a request is framed and give
// answers that no server library would give, and HTTP/2 with the one of Go.
type apiServer struct {
	storm *storm
	name  string
	addr  string
	tls   *tls.Config
	h2    http2.Server
	work  sync.WaitGroup

	mu       sync.Mutex
	listener net.Listener     // guarded by mu; nil while it is down
	conns    map[*socket]bool // guarded by mu
	frozen   chan struct{}    // guarded by mu; open while it is stopped, nil otherwise
	innocent atomic.Int64     // requests of innocent clients that it answered
}

func newAPIServer(s *storm, name string, config *tls.Config) (*apiServer, error) {
	a := &apiServer{storm: s, name: name, addr: "127.0.0.1:0", tls: config, conns: map[*socket]bool{}}
	return a, a.up()
}

// up starts it, again on the same port.
func (a *apiServer) up() error {
	l, err := net.Listen("tcp", a.addr)
	if err != nil {
		return fmt.Errorf("start API server %s: %w", a.name, err)
	}
	a.mu.Lock()
	a.listener, a.addr = l, l.Addr().String()
	a.mu.Unlock()
	a.work.Go(func() {
		for {
			raw, err := l.Accept()
			if err != nil {
				return
			}
			c := &socket{Conn: raw, server: a, closed: make(chan struct{})}
			a.mu.Lock()
			alive := a.listener == l
			if alive {
				a.conns[c] = true
			}
			a.mu.Unlock()
			if !alive {
				c.reset()
				continue
			}
			a.work.Go(func() {
				defer func() { _ = c.Close() }()
				a.serve(c)
			})
		}
	})
	return nil
}

// kill is kill -9: the port refuses connections, and the open ones are reset.
func (a *apiServer) kill() {
	a.mu.Lock()
	l := a.listener
	a.listener = nil
	a.mu.Unlock()
	if l != nil {
		_ = l.Close()
	}
	a.thaw()
	a.cutAll()
}

func (a *apiServer) cutAll() {
	a.mu.Lock()
	conns := make([]*socket, 0, len(a.conns))
	for c := range a.conns {
		conns = append(conns, c)
	}
	a.mu.Unlock()
	for _, c := range conns {
		c.reset()
	}
}

// freeze is kill -STOP, thaw kill -CONT.
func (a *apiServer) freeze() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.frozen == nil {
		a.frozen = make(chan struct{})
	}
}

func (a *apiServer) thaw() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.frozen != nil {
		close(a.frozen)
		a.frozen = nil
	}
}

// socket is a connection below TLS, which is frozen while its server is.
type socket struct {
	net.Conn
	server *apiServer
	once   sync.Once
	closed chan struct{}
}

func (c *socket) wait() {
	c.server.mu.Lock()
	frozen := c.server.frozen
	c.server.mu.Unlock()
	if frozen != nil {
		select {
		case <-frozen:
		case <-c.closed:
		}
	}
}

func (c *socket) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.wait()
	return n, err
}

func (c *socket) Write(p []byte) (int, error) {
	c.wait()
	return c.Conn.Write(p)
}

func (c *socket) Close() error {
	c.once.Do(func() {
		close(c.closed)
		_ = c.Conn.Close()
		c.server.mu.Lock()
		delete(c.server.conns, c)
		c.server.mu.Unlock()
	})
	return nil
}

func (c *socket) reset() {
	if tcp, ok := c.Conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // it fails on a closed one alone
	}
	_ = c.Close()
}

// exchange is one request at an API server.
type exchange struct {
	*message
	server *apiServer
	conn   net.Conn // TLS
	socket *socket  // below it
	rd     *bufio.Reader
	entry  *entry
	who    string
	rng    *rand.Rand
}

func (a *apiServer) serve(c *socket) {
	secure := tls.Server(c, a.tls)
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	err := secure.HandshakeContext(ctx)
	cancel()
	if err != nil {
		return
	}
	state := secure.ConnectionState()
	if state.NegotiatedProtocol == "h2" {
		a.h2.ServeConn(secure, &http2.ServeConnOpts{
			Handler:    http.HandlerFunc(a.serveHTTP2),
			BaseConfig: &http.Server{ErrorLog: log.New(io.Discard, "", 0)},
		})
		return
	}
	rd := bufio.NewReaderSize(secure, 64<<10)
	for {
		m, err := readMessage(rd)
		if err != nil {
			a.unreadable(err, nil)
			return
		}
		x := &exchange{message: m, server: a, conn: secure, socket: c, rd: rd, who: perceived(m.header, &state)}
		if x.entry = a.identify(m.method, m.target, x.who); x.entry == nil {
			if a.own(x) {
				continue
			}
			return
		}
		x.rng = a.storm.random(x.entry.id)
		a.storm.count("API server: " + x.entry.way.name)
		if !x.entry.way.answer(x) {
			return
		}
	}
}

// unreadable reports a malformed request; the end of a connection is not a
// fault.
func (a *apiServer) unreadable(err error, e *entry) {
	if bad := malformed(""); errors.As(err, &bad) {
		a.storm.find("a malformed request reached an API server", "%s (%v)", bad, e)
	}
}

// identify finds the sender of a request. It returns nil for kuberelay's own
// requests.
func (a *apiServer) identify(method, target, who string) *entry {
	e, id := a.storm.ledger.of(target)
	switch {
	case id == "":
		return nil
	case e == nil:
		a.storm.find("a request that nobody sent reached an API server", "%s %.200s", method, target)
		return nil
	case e.never != "":
		a.storm.find("bytes that are not a request reached an API server as one", "%s: %v", e.never, e)
	case e.method != method:
		a.storm.find("a request reached an API server with another method", "%s: %v", method, e)
	case e.who != who:
		a.storm.find("a request was made as somebody else", "as %q, not as %q: %v", who, e.who, e)
	}
	e.arrived.Add(1)
	if strings.HasPrefix(e.client, "innocent") {
		a.innocent.Add(1)
	}
	return e
}

// take reads the request's body, which carries the request out. It reports whether
// the body came whole.
func (x *exchange) take() bool {
	n, wrong, err := x.entry.check(x.body)
	if err != nil {
		x.server.unreadable(err, x.entry)
		return false
	}
	if wrong != "" {
		x.server.storm.find("a request reached an API server with a body that is not its own", "%s: %v", wrong, x.entry)
	}
	if n != x.entry.length {
		x.server.storm.find("a request reached an API server with a part of its body", "%d bytes: %v", n, x.entry)
	}
	return true
}

// carryOut notes that the request took effect.
func (x *exchange) carryOut() {
	if n := x.entry.done.Add(1); n > 1 && !x.entry.repeat {
		x.server.storm.find("a write was carried out twice", "%d times: %v", n, x.entry)
	}
}

// own answers kuberelay's own requests.
func (a *apiServer) own(x *exchange) (keep bool) {
	if _, err := io.Copy(io.Discard, x.body); err != nil {
		a.unreadable(err, nil)
		return false
	}
	code, text := a.answerOwn(x.method, x.target)
	_, err := fmt.Fprintf(x.conn, "HTTP/1.1 %d %s\r\nContent-Type: application/json\r\nAudit-Id: %s\r\nContent-Length: %d\r\n\r\n%s",
		code, http.StatusText(code), x.header.Get("Audit-Id"), len(text), text)
	return err == nil
}

func (a *apiServer) answerOwn(method, target string) (code int, text string) {
	path, _, _ := strings.Cut(target, "?")
	if strings.HasPrefix(path, "/livez/") {
		path = "/livez"
	}
	switch path {
	case "/readyz", "/livez", "/healthz":
		return 200, "ok"
	case "/version":
		return 200, `{"major":"1","minor":"37","gitVersion":"v1.37.2"}`
	case "/api":
		return 200, `{"kind":"APIVersions","versions":["v1"]}`
	case "/apis":
		return 200, `{"kind":"APIGroupList","apiVersion":"v1","groups":[]}`
	case "/api/v1":
		return 200, `{"kind":"APIResourceList","groupVersion":"v1","resources":[{"name":"configmaps","singularName":"configmap","namespaced":true,"kind":"ConfigMap","verbs":["create","get","list","watch"]}]}`
	case "/apis/apiregistration.k8s.io/v1/apiservices":
		return 200, `{"kind":"APIServiceList","apiVersion":"apiregistration.k8s.io/v1","metadata":{},"items":[]}`
	case "/apis/authentication.k8s.io/v1/selfsubjectreviews":
		return 403, `{"kind":"Status","message":"User \"kuberelay\" cannot impersonate resource \"users\"","code":403}`
	case "/api/v1/namespaces/kube-system":
		return 200, `{"kind":"Namespace","apiVersion":"v1","metadata":{"name":"kube-system","uid":"storm"}}`
	}
	a.storm.find("a request that nobody sent reached an API server", "%s %.200s", method, target)
	return 404, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","code":404}`
}

// serveHTTP2 answers watches, and the requests that kuberelay sends over HTTP/2 when
// its pool is slow or has been quiet. Those are checked like any other, but always
// answered in order: the other ways are bytes of HTTP/1.1.
func (a *apiServer) serveHTTP2(w http.ResponseWriter, r *http.Request) {
	who := perceived(r.Header, r.TLS)
	e := a.identify(r.Method, r.RequestURI, who)
	if e == nil {
		code, text := a.answerOwn(r.Method, r.RequestURI)
		w.WriteHeader(code)
		_, _ = io.WriteString(w, text)
		return
	}
	w.Header().Set("Audit-Id", r.Header.Get("Audit-Id"))
	w.Header().Set("Content-Type", "application/json")
	rng := a.storm.random(e.id)
	if e.way != watch {
		a.storm.count("API server: other request over HTTP/2")
		x := &exchange{message: &message{method: r.Method, header: r.Header, body: r.Body}, server: a, entry: e, who: who, rng: rng}
		if !x.take() {
			panic(http.ErrAbortHandler) // resets the stream
		}
		x.carryOut()
		_, _ = w.Write(x.echo())
		return
	}
	a.storm.count("API server: watch over HTTP/2")
	flush := http.NewResponseController(w).Flush
	writeEvents(e, rng, r.Context().Done(), func(event string) error {
		if _, err := io.WriteString(w, event); err != nil {
			return err
		}
		return flush()
	})
}

// writeEvents writes a watch's events until the client leaves.
func writeEvents(e *entry, rng *rand.Rand, left <-chan struct{}, write func(string) error) {
	for n := 1; ; n++ {
		if write(fmt.Sprintf(`{"type":"ADDED","object":{"kind":"ConfigMap","apiVersion":"v1","metadata":{"name":%q,"namespace":%q,"resourceVersion":"%d"}}}`+"\n", e.id, e.id, n)) != nil {
			return
		}
		select {
		case <-left:
			return
		case <-time.After(time.Duration(rng.IntN(100)) * time.Millisecond):
		}
	}
}
