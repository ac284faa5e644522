package portforward

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"
)

const (
	deadline = 30 * time.Second
	// The pods' ports greet with "POD:PORT\n" and echo, except these.
	portFails   = 13 // greets, and fails after one byte
	portAborts  = 17 // greets, and has its data stream reset without a message after one byte
	portFloods  = 19 // writes without end
	portAnswers = 21 // greets, sends answerBytes, and fails
	// These wait for cluster.endUnread, and end their streams without reading or resetting them,
	// as the streaming library of Kubernetes 1.31 does.
	portRefuses = 23 // with a message
	portCloses  = 25 // without a message

	answerBytes = 2 << 20
)

// cluster is an API server with its nodes. It has the namespace ns, and refuses watches.
type cluster struct {
	t      *testing.T
	pipe   *Pipe
	said   chan string
	chosen chan string // the lines that name the first pod of a target

	plainSPDY   atomic.Bool   // refuse WebSockets, as before Kubernetes 1.31
	refuse      atomic.Int32  // the status code for upgrades, if not 0
	refused     chan struct{} // gets a value when an upgrade was refused
	rejected    chan struct{} // gets a value for each stream without a port
	endUnread   chan struct{} // see portRefuses
	upgrades    atomic.Int32
	limited     atomic.Int32 // upgrades refused because of maxUpgrades
	maxUpgrades int

	mostSessions atomic.Int32 // that were open at once
	accepted     atomic.Int32 // connections at the pods
	flooded      atomic.Int64 // writes of portFloods

	mu       sync.Mutex
	objects  map[string]string // JSON by RESOURCE/NAME
	sessions map[*faulty]bool
}

// faulty is the server's end of a session. Once frozen, it swallows what comes.
type faulty struct {
	net.Conn
	frozen atomic.Bool
	read   atomic.Int64  // bytes
	heard  chan struct{} // gets a value when bytes were swallowed
}

func (f *faulty) Read(p []byte) (int, error) {
	for {
		n, err := f.Conn.Read(p)
		f.read.Add(int64(n))
		if err != nil || !f.frozen.Load() {
			return n, err
		}
		select {
		case f.heard <- struct{}{}:
		default:
		}
	}
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{
		t: t, pipe: NewPipe(), said: make(chan string, 1000), chosen: make(chan string, 1000),
		refused: make(chan struct{}, 1), rejected: make(chan struct{}, 1000), endUnread: make(chan struct{}),
		maxUpgrades: 10, objects: map[string]string{}, sessions: map[*faulty]bool{},
	}
	server := &http.Server{Handler: c, ReadHeaderTimeout: deadline}
	go server.Serve(c.pipe)
	t.Cleanup(func() { server.Close() })
	c.set("services/web", `{"spec":{"selector":{"app":"web"},"ports":[{"name":"http","port":80,"targetPort":"main"},
		{"name":"dns","port":53,"protocol":"UDP"},{"port":81,"targetPort":8081},{"port":82},{"port":13},{"port":19},{"port":83,"targetPort":"gone"}]}}`)
	c.setPod("web-1", "web", "Running", "True", "")
	return c
}

// set stores an object, or deletes it if the JSON is empty.
func (c *cluster) set(name, json string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.objects[name] = json
}

// setPod stores a pod that is the newer the later its name sorts.
func (c *cluster) setPod(name, app, phase, ready, deleted string) {
	c.set("pods/"+name, fmt.Sprintf(`{"metadata":{"name":%q,"uid":%[1]q,"creationTimestamp":%[1]q,"labels":{"app":%q},"deletionTimestamp":%q},
		"spec":{"containers":[{"ports":[{"name":"main","containerPort":8080,"protocol":"TCP"}]}]},
		"status":{"phase":%q,"conditions":[{"type":"Ready","status":%q}]}}`, name, app, deleted, phase, ready))
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, name, _ := strings.Cut(r.URL.Path, "/namespaces/ns/")
	if path.Base(name) == "portforward" {
		c.upgrade(w, r, path.Base(path.Dir(name)))
		return
	}
	c.mu.Lock()
	body := cmp.Or(c.objects[name], c.objects[r.URL.Path])
	if name == "pods" && !r.URL.Query().Has("watch") {
		var items []string
		app := strings.Trim(strings.TrimPrefix(strings.TrimPrefix(r.URL.Query().Get("labelSelector"), "app="), "app in "), "()")
		for _, o := range c.objects {
			if strings.Contains(o, `"labels":{"app":"`+app+`"}`) {
				items = append(items, o)
			}
		}
		slices.Sort(items)
		body = `{"items":[` + strings.Join(items, ",") + `]}`
	}
	c.mu.Unlock()
	if body == "" {
		w.WriteHeader(http.StatusNotFound)
		body = `{"reason":"NotFound","message":"` + name + ` not found\u001b[2J\n"}`
	}
	io.WriteString(w, body)
}

func (c *cluster) upgrade(w http.ResponseWriter, r *http.Request, pod string) {
	if code := int(c.refuse.Load()); code != 0 || c.plainSPDY.Load() && websocket.IsWebSocketUpgrade(r) {
		http.Error(w, "no upgrade", cmp.Or(code, http.StatusBadRequest))
		select {
		case c.refused <- struct{}{}:
		default:
		}
		return
	}
	raw := &faulty{heard: make(chan struct{}, 1)}
	c.mu.Lock()
	full := len(c.sessions) >= c.maxUpgrades
	if !full {
		c.sessions[raw] = true
		c.mostSessions.Store(max(c.mostSessions.Load(), int32(len(c.sessions))))
	}
	c.mu.Unlock()
	if full {
		c.limited.Add(1)
		http.Error(w, "too many upgrades", http.StatusTooManyRequests)
		return
	}
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.sessions, raw)
	}()
	c.upgrades.Add(1)
	var errorStreams sync.Map
	onStream := func(s httpstream.Stream, replied <-chan struct{}) error {
		if s.Headers().Get("port") == "" {
			c.rejected <- struct{}{}
			return errors.New(`"port" header is required`)
		}
		id := s.Headers().Get("requestID")
		if s.Headers().Get("streamType") == "error" {
			errorStreams.Store(id, s)
		} else if report, ok := errorStreams.Load(id); ok {
			c.t.Cleanup(func() { s.Reset() }) // frees a blocked worker
			go func() { <-replied; c.servePort(pod, s, report.(httpstream.Stream)) }()
		}
		return nil
	}
	var conn httpstream.Connection
	if websocket.IsWebSocketUpgrade(r) {
		ws, err := (&websocket.Upgrader{Subprotocols: []string{"SPDY/3.1+portforward.k8s.io"}}).Upgrade(w, r, nil)
		if err != nil {
			return
		}
		c.mu.Lock()
		raw.Conn = &tunnel{Conn: ws.NetConn(), ws: ws}
		c.mu.Unlock()
		conn, _ = spdy.NewServerConnection(raw, onStream)
	} else if _, err := httpstream.Handshake(r, w, []string{"portforward.k8s.io"}); err == nil {
		conn = spdy.NewResponseUpgrader().UpgradeResponse(w, r, onStream)
	}
	if conn != nil {
		<-conn.CloseChan()
		conn.Close()
	}
}

// servePort ends its streams as a container runtime does.
func (c *cluster) servePort(pod string, data, report httpstream.Stream) {
	defer data.Close()
	c.accepted.Add(1)
	port := data.Headers().Get("port")
	if port == fmt.Sprint(portRefuses) || port == fmt.Sprint(portCloses) {
		<-c.endUnread
		if port == fmt.Sprint(portRefuses) {
			io.WriteString(report, "connection refused")
		}
		report.Close()
		return
	}
	fmt.Fprintf(data, "%s:%s\n", pod, port)
	if port == fmt.Sprint(portAborts) {
		data.Read(make([]byte, 1))
		data.Reset()
		return
	}
	defer report.Close()
	switch port {
	case fmt.Sprint(portFails):
		data.Read(make([]byte, 1))
		io.WriteString(report, "reset by \x1b[31mpeer\nforged")
		data.Reset()
		report.Reset()
	case fmt.Sprint(portAnswers):
		for range answerBytes / (32 << 10) {
			data.Write(make([]byte, 32<<10))
		}
		io.WriteString(report, "connection reset by peer")
	case fmt.Sprint(portFloods):
		for i, err := 0, error(nil); i < 2000 && err == nil; i++ {
			_, err = data.Write(make([]byte, 32<<10))
			c.flooded.Add(1)
		}
	default:
		io.Copy(data, data)
	}
}

// only returns the server's end of the one open session.
func (c *cluster) only() (f *faulty) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.sessions) != 1 {
		c.t.Fatalf("%d sessions, want 1", len(c.sessions))
	}
	for f = range c.sessions {
	}
	return f
}

type lineWriter chan string

func (w lineWriter) Write(p []byte) (int, error) { w <- string(p); return len(p), nil }

// forwarding is a Run that has started.
type forwarding struct {
	lines     string
	addresses []string
	stop      func()
}

// start runs a command line until the test ends.
func (c *cluster) start(args string, edit ...func(*Options)) (f forwarding, err error) {
	out := make(lineWriter, 1)
	o := Options{
		Namespace: "ns", Addresses: []string{"127.0.0.1"}, Dial: c.pipe.Dial, PodTimeout: deadline, ConnectTimeout: deadline,
		Out: out, Say: func(line string) {
			if strings.Contains(line, ": forwarding to pod") {
				c.chosen <- line
			} else {
				c.said <- line
			}
		},
	}
	words, selector := strings.Fields(args), ""
	if len(words) > 0 && strings.HasPrefix(words[0], "-l") {
		selector, words = words[0][2:], words[1:]
	}
	if o.Targets, err = Parse(words, selector); err != nil {
		return f, err
	}
	for _, e := range edit {
		e(&o)
	}
	ctx, cancel := context.WithCancel(c.t.Context())
	ended := make(chan error, 1)
	go func() { ended <- Run(ctx, o) }()
	select {
	case err := <-ended:
		cancel()
		return f, cmp.Or(err, errors.New("ended without an error"))
	case f.lines = <-out:
	}
	f.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			c.t.Errorf("Run: %v", err)
		}
	})
	c.t.Cleanup(f.stop)
	for line := range strings.Lines(f.lines) {
		f.addresses = append(f.addresses, strings.Fields(line)[2])
	}
	return f, nil
}

func (c *cluster) forward(args string, edit ...func(*Options)) forwarding {
	c.t.Helper()
	f, err := c.start(args, edit...)
	if err != nil {
		c.t.Fatal(err)
	}
	return f
}

// expect checks the next line.
func (c *cluster) expect(want string) {
	c.t.Helper()
	select {
	case line := <-c.said:
		if !strings.Contains(line, want) {
			c.t.Fatalf("said %q, want %q", line, want)
		}
	case <-time.After(deadline):
		c.t.Fatalf("said nothing, want %q", want)
	}
}

func (c *cluster) expectSilence() {
	c.t.Helper()
	if len(c.said) > 0 {
		c.t.Errorf("also said %q", <-c.said)
	}
}

type client struct {
	t *testing.T
	*net.TCPConn
	r *bufio.Reader
}

// dial connects, and sends the text at once.
func dial(t *testing.T, address, text string) client {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(deadline))
	if text != "" {
		io.WriteString(conn, text)
	}
	return client{t, conn.(*net.TCPConn), bufio.NewReader(conn)}
}

func (c client) greeting() string {
	c.t.Helper()
	line, err := c.r.ReadString('\n')
	if err != nil {
		c.t.Fatalf("no greeting: %v", err)
	}
	return strings.TrimSpace(line)
}

// finish half-closes, and expects the text and an orderly end.
func (c client) finish(want string) {
	c.t.Helper()
	c.CloseWrite()
	if got, err := io.ReadAll(c.r); err != nil || string(got) != want {
		c.t.Fatalf("got %.80q, %v; want %.80q", got, err, want)
	}
}

func (c client) expectReset() {
	c.t.Helper()
	if _, err := io.ReadAll(c.r); err == nil || !strings.Contains(err.Error(), "reset") {
		c.t.Fatalf("the connection ended with %v, want a reset", err)
	}
}

// expectFailureAfterData expects a reset on Linux. On other systems, a reset could discard the data,
// so the connection must end cleanly.
func (c client) expectFailureAfterData() {
	c.t.Helper()
	if runtime.GOOS == "linux" {
		c.expectReset()
		return
	}
	if got, err := io.ReadAll(c.r); err != nil || len(got) == 0 {
		c.t.Fatalf("got %q, %v; want data and a clean end", got, err)
	}
}
