//go:build slow

package passthrough_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// host is a daemon with one listener, in front of servers that answer /who with their index.
type host struct {
	*testdaemon.Relay
	next *config.Configuration
}

type edit = func(*config.Configuration)

func start(t *testing.T, mode config.Mode, n int, edits ...edit) *host {
	t.Helper()
	return startWith(t, daemon.Options{}, mode, n, edits...)
}

func startWith(t *testing.T, o daemon.Options, mode config.Mode, n int, edits ...edit) *host {
	t.Helper()
	servers := testdaemon.Servers(t, n)
	for i, s := range servers {
		s.Handle("/who", fakeapi.Text(http.StatusOK, strconv.Itoa(i)))
	}
	h := &host{next: testdaemon.Configuration(servers)}
	h.next.Listeners[0] = config.DefaultListener("raw", "127.0.0.1:0", "test")
	h.next.Listeners[0].Mode, h.next.Log.AccessLog = mode, true
	for _, e := range edits {
		e(h.next)
	}
	core, logs := observer.New(zap.InfoLevel)
	o.Log = zap.New(core)
	o.Load = func() (*config.Configuration, error) { return h.next, nil }
	d, err := daemon.New(h.next, o)
	check(t, err)
	h.Relay = testdaemon.Of(t, d, servers, logs)
	check(t, d.Start(t.Context()))
	for i := range servers {
		h.AwaitState(i, "READY")
	}
	return h
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (h *host) reload(e edit) {
	h.T.Helper()
	next := *h.next
	next.Listeners, next.Clusters = slices.Clone(next.Listeners), slices.Clone(next.Clusters)
	e(&next)
	h.next = &next
	_, err := h.Daemon.Reload(h.T.Context())
	check(h.T, err)
}

func (h *host) tryDial() (net.Conn, error) {
	c, err := new(net.Dialer).DialContext(h.T.Context(), "tcp", h.Daemon.Addr("raw").String())
	if err != nil {
		return nil, err
	}
	h.T.Cleanup(func() { c.Close() })
	return c, c.SetDeadline(time.Now().Add(time.Minute))
}

func (h *host) dial() net.Conn {
	h.T.Helper()
	c, err := h.tryDial()
	check(h.T, err)
	return c
}

func (h *host) secure(c net.Conn) *tls.Conn {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(h.Servers[0].CAPEM)
	return tls.Client(c, &tls.Config{RootCAs: roots, ServerName: "127.0.0.1"})
}

// who returns the index of the server at the other end.
func (h *host) who(c net.Conn) int {
	h.T.Helper()
	_, err := io.WriteString(c, "GET /who HTTP/1.1\r\nHost: test\r\n\r\n")
	check(h.T, err)
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	check(h.T, err)
	defer resp.Body.Close()
	i, err := strconv.Atoi(strings.TrimSpace(testdaemon.ReadAll(h.T, resp)))
	check(h.T, err)
	return i
}

func (h *host) open() (net.Conn, int) {
	h.T.Helper()
	c := h.secure(h.dial())
	return c, h.who(c)
}

func (h *host) ask(head string) (net.Conn, int) {
	h.T.Helper()
	c := h.dial()
	_, err := io.WriteString(c, head)
	check(h.T, err)
	return c, h.status(c)
}

func (h *host) status(c net.Conn) int {
	h.T.Helper()
	var head []byte
	for b := make([]byte, 1); !strings.HasSuffix(string(head), "\r\n\r\n"); head = append(head, b[0]) {
		_, err := io.ReadFull(c, b)
		check(h.T, err)
	}
	code, err := strconv.Atoi(strings.Fields(string(head))[1])
	check(h.T, err)
	return code
}

func connect(target string) string {
	return "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\n\r\n"
}

func (h *host) through(target string) int {
	h.T.Helper()
	c, code := h.ask(connect(target))
	defer c.Close()
	if code != http.StatusOK {
		h.T.Fatalf("CONNECT %s: %d", target, code)
	}
	return h.who(h.secure(c))
}

// ends waits for a connection's end, and for its reason in the access log.
func (h *host) ends(c net.Conn, reason string) {
	h.T.Helper()
	if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
		h.T.Fatal("the connection stays open")
	}
	h.Await("the close reason "+reason, func() bool { return h.Logs.FilterField(zap.String("close-reason", reason)).Len() > 0 })
}

func (h *host) counted(result string) {
	h.T.Helper()
	h.Await(result, func() bool {
		return h.Metric(fmt.Sprintf(`kuberelay_passthrough_connections_total{listener="raw",result=%q}`, result)) > 0
	})
}

func (h *host) refuses(result string) {
	h.T.Helper()
	if c, err := h.tryDial(); err == nil { // the reset may overtake the dial
		if n, err := c.Read(make([]byte, 1)); n > 0 || errors.Is(err, os.ErrDeadlineExceeded) {
			h.T.Fatalf("read %d bytes, %v; want a refusal", n, err)
		}
	}
	h.counted(result)
}

func rarelyProbed(c *config.Configuration) { c.Clusters[0].HealthCheck.Interval = time.Hour }

func TestAFailedDialGoesToTheNextServer(t *testing.T) {
	t.Parallel()
	h := start(t, config.Passthrough, 2, rarelyProbed)
	_, first := h.open()
	if got := h.Servers[first].Requests("/who")[0].Header.Get("Authorization"); got != "" {
		t.Errorf("the server got the credential %q", got)
	}
	h.Servers[first].Down()
	if _, next := h.open(); next == first {
		t.Error("served by the server that is down")
	}
	h.Servers[1-first].Down()
	h.refuses("no_server")
	if h.Metric(`kuberelay_passthrough_bytes_total{direction="to_client",listener="raw"}`) == 0 {
		t.Error("no bytes are counted")
	}
}

func TestConnectionsAreCutAtAServerThatIsDown(t *testing.T) {
	t.Parallel()
	h := start(t, config.Passthrough, 2, testdaemon.NoticeHungServers, testdaemon.QuickProbes)
	c, at := h.open()
	h.Servers[at].SetFault(fakeapi.HangHandshake)
	if _, err := io.Copy(io.Discard, c); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the connection ended with %v, want a reset", err)
	}
	h.ends(c, "down")
	h.Servers[at].SetFault(fakeapi.NoFault)
}

// TestHowLongADrainWaits has the times.
func TestADrainLetsARequestFinish(t *testing.T) {
	t.Parallel()
	h := start(t, config.Passthrough, 2, func(c *config.Configuration) { c.Grace = time.Minute })
	c, at := h.open()
	drained := make(chan struct{})
	h.Servers[at].Handle("/who", fakeapi.Until(drained, fakeapi.Text(http.StatusOK, "7")))
	_, err := io.WriteString(c, "GET /who HTTP/1.1\r\nHost: test\r\n\r\n")
	check(t, err)
	h.Servers[at].Await("/who", 2)
	check(t, h.Daemon.Drain("test", h.Servers[at].Addr, true))
	close(drained)
	if code := h.status(c); code != http.StatusOK {
		t.Errorf("status %d", code)
	}
	h.ends(c, "drain")
	if _, next := h.open(); next == at {
		t.Error("served by the drained server")
	}
}

func TestAStopEndsConnectionsInOrder(t *testing.T) {
	t.Parallel()
	h := start(t, config.Passthrough, 1)
	c, _ := h.open()
	if n := h.Daemon.Status().Listeners[0].Connections; n != 1 {
		t.Errorf("the status has %d connections, want 1", n)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check(t, h.Daemon.Stop(ctx))
	h.ends(c, "shutdown")
}

func TestAReloadEndsWhatItTakesAway(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit   edit
		reason string
	}{
		"network":  {func(c *config.Configuration) { c.Listeners[0].AllowedCIDRs = []string{"127.0.0.2/32"} }, "policy"},
		"mode":     {func(c *config.Configuration) { c.Listeners[0].Mode = config.Connect }, "removed"},
		"listener": {func(c *config.Configuration) { c.Listeners[0].Address = "localhost:0" }, "removed"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t, config.Passthrough, 1)
			conn, _ := h.open()
			h.reload(func(c *config.Configuration) { c.Listeners[0].AllowedCIDRs = []string{"127.0.0.1/32"} })
			h.who(conn)
			h.reload(c.edit)
			h.ends(conn, c.reason)
		})
	}
}

func TestARemovedServerIsDrainedAndItsNameStillLeadsToTheCluster(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 2)
	c, _ := h.ask(connect(h.Servers[1].Addr))
	h.who(h.secure(c))
	check(t, h.Daemon.Drain("test", h.Servers[0].Addr, true))
	last, _ := h.ask(connect(h.Servers[1].Addr))
	if h.who(h.secure(last)) != 1 {
		t.Fatal("served by the drained server")
	}
	h.reload(func(c *config.Configuration) { c.Clusters[0].Servers = nil })
	h.ends(last, "drain")
	if h.through(h.Servers[1].Addr) != 0 {
		t.Error("served by the removed server")
	}
}

func TestAChangeOfModeKeepsTheSocket(t *testing.T) {
	t.Parallel()
	h := start(t, config.Single, 1)
	const get = "GET /who HTTP/1.1\r\nHost: localhost\r\n\r\n"
	old, _ := h.ask(strings.Replace(get, "GET", "HEAD", 1))
	h.reload(func(c *config.Configuration) { c.Listeners[0].Mode = config.Passthrough })
	_, err := io.WriteString(old, get)
	check(t, err)
	if code := h.status(old); code != http.StatusMisdirectedRequest {
		t.Errorf("a connection of the single listener gets %d, want 421", code)
	}
	c, _ := h.open()
	h.reload(func(c *config.Configuration) { c.Listeners[0].Mode = config.Single })
	h.ends(c, "removed")
	if _, code := h.ask(get); code != http.StatusOK {
		t.Errorf("status %d", code)
	}
}

func TestAddressesAreCheckedAndLimited(t *testing.T) {
	t.Parallel()
	h := start(t, config.Passthrough, 1, func(c *config.Configuration) { c.Listeners[0].MaxConnectionsPerAddress = 1 })
	c, _ := h.open()
	h.refuses("address_limit")
	c.Close()
	h.Await("a free place", func() bool { return h.Daemon.Status().Listeners[0].Connections == 0 })
	h.open()
	h.reload(func(c *config.Configuration) { c.Listeners[0].AllowedCIDRs = []string{"127.0.0.2/32"} })
	h.refuses("not_allowed")
}

func TestConnectLeadsToTheClusterAlone(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 2)
	outsider := fakeapi.New(t, fakeapi.Options{})
	member := h.Servers[0].Addr
	for head, want := range map[string]int{
		connect(outsider.Addr):                                                   http.StatusForbidden,
		connect(h.Daemon.Addr("raw").String()):                                   http.StatusForbidden,
		connect(member + "@" + outsider.Addr):                                    http.StatusBadRequest,
		connect("127.0.0.1"):                                                     http.StatusBadRequest,
		"CONNECT " + member + "\r\n\r\n":                                         http.StatusBadRequest,
		"GET http://" + outsider.Addr + "/ HTTP/1.1\r\n\r\n":                     http.StatusMethodNotAllowed,
		"CONNECT " + outsider.Addr + " HTTP/1.1\r\nHost: " + member + "\r\n\r\n": http.StatusForbidden,
		"CONNECT " + member + " HTTP/1.1\r\nHost: " + outsider.Addr + "\r\n\r\n": http.StatusOK,
		"CONNECT " + member + " HTTP/1.1\r\nX: " + strings.Repeat("x", 9000):     http.StatusRequestHeaderFieldsTooLarge,
	} {
		c, code := h.ask(head)
		if c.Close(); code != want {
			t.Errorf("%.80q: %d, want %d", head, code, want)
		}
	}
	if _, accepted := outsider.Connections(); accepted != 0 {
		t.Errorf("a server outside the pool has had %d connections", accepted)
	}
	h.counted("not_in_pool")
	h.dial().Close()
	h.counted("left")
	h.Servers[0].Down()
	if h.through(member) != 1 {
		t.Error("served by the server that is down")
	}
	h.Servers[1].Down()
	if _, code := h.ask(connect(member)); code != http.StatusServiceUnavailable {
		t.Errorf("without servers: %d, want 503", code)
	}
}

func TestAHeadHasADeadline(t *testing.T) {
	t.Parallel()
	if _, code := start(t, config.Connect, 1).ask("CONNECT "); code != http.StatusRequestTimeout {
		t.Errorf("status %d, want 408", code)
	}
}

func connection(change func(*rest.Config)) edit {
	return func(c *config.Configuration) {
		load := c.Clusters[0].Connection.Load
		c.Clusters[0].Connection.Load = func() (*rest.Config, error) {
			r, err := load()
			change(r)
			return r, err
		}
	}
}

func TestConnectPrefersTheServerWhoseCertificateHasTheName(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 2, connection(func(r *rest.Config) { r.ServerName = "localhost" }))
	for i, s := range h.Servers {
		if got := h.through(s.Addr); got != i {
			t.Errorf("asked for server %d, got %d", i, got)
		}
	}
	h.through(strings.Replace(h.Servers[0].Addr, "127.0.0.1", "LocalHost.", 1))
}

// eager sends a CONNECT together with the first bytes, and skips the answer.
type eager struct {
	net.Conn
	h        *host
	head     string
	answered bool
}

func (c *eager) Write(b []byte) (int, error) {
	_, err := c.Conn.Write(append([]byte(c.head), b...))
	c.head = ""
	return len(b), err
}

func (c *eager) Read(b []byte) (int, error) {
	if !c.answered {
		c.answered = c.h.status(c.Conn) == http.StatusOK
	}
	return c.Conn.Read(b)
}

func TestBytesAfterTheHeadAreKept(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 1)
	h.who(h.secure(&eager{Conn: h.dial(), h: h, head: connect(h.Servers[0].Addr)}))
}

func TestTheKubeconfigsProxyIsUsedUnlessItIsTheListener(t *testing.T) {
	t.Parallel()
	egress := start(t, config.Connect, 1)
	via := func(h *host) edit {
		return func(c *config.Configuration) {
			c.Clusters = testdaemon.Configuration(egress.Servers).Clusters
			c.Clusters[0].Name, c.Listeners[0].Cluster = "other", "other"
			connection(func(r *rest.Config) {
				r.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: h.Daemon.Addr("raw").String()})
			})(c)
		}
	}
	h := start(t, config.Passthrough, 1)
	h.Servers = egress.Servers
	h.reload(via(egress))
	h.AwaitState(0, "READY")
	c, _ := h.open()
	egress.reload(via(egress))
	h.Await("the end of the connection through the proxy", func() bool { _, err := c.Read(make([]byte, 1)); return err != nil })
	if _, code := egress.ask(connect(egress.Servers[0].Addr)); code != http.StatusLoopDetected {
		t.Errorf("status %d, want 508", code)
	}
}

func TestAPanicEndsOneConnectionAndFreesItsPlace(t *testing.T) {
	h := start(t, config.Passthrough, 1, func(c *config.Configuration) { c.Listeners[0].MaxConnectionsPerAddress = 1 })
	planted := plant.At(t, "passed connection")
	if _, err := h.dial().Read(make([]byte, 1)); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("read: %v, want the connection's end", err)
	}
	planted.Await()
	c, _ := h.open()
	planted = plant.At(t, "passed connection")
	check(t, h.Daemon.Drain("test", h.Servers[0].Addr, true))
	planted.Await()
	h.ends(c, "drain")
}

func TestConnectAcceptsADiscoveredServer(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 1, func(c *config.Configuration) { c.Clusters[0].Discovery.Mode = config.DiscoverEndpoints })
	found := fakeapi.New(t, fakeapi.Options{CA: h.Servers[0].CA})
	found.Handle("/who", fakeapi.Text(http.StatusOK, "1"))
	if _, code := h.ask(connect(found.Addr)); code != http.StatusForbidden {
		t.Fatalf("before the discovery: %d, want 403", code)
	}
	h.Servers = append(h.Servers, found)
	for _, s := range h.Servers {
		s.SetEndpoints(h.Servers[0].Addr, found.Addr)
	}
	h.Await("the discovery", func() bool { return len(h.Daemon.Status().Clusters[0].Upstreams) == 2 })
	h.AwaitState(1, "READY")
	h.Servers[0].Down()
	if h.through(found.Addr) != 1 || h.through(h.Servers[0].Addr) != 1 {
		t.Error("served by the server that is down")
	}
}

func TestSocketFromSystemd(t *testing.T) {
	t.Parallel()
	socket, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	check(t, err)
	servers := testdaemon.Servers(t, 1)
	servers[0].Handle("/who", fakeapi.Text(http.StatusOK, "0"))
	cfg := testdaemon.Configuration(servers)
	cfg.Listeners[0] = config.DefaultListener("raw", "systemd:raw", "test")
	cfg.Listeners[0].Mode = config.Passthrough
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(cfg, daemon.Options{Log: zap.New(core), Inherited: map[string][]net.Listener{"raw": {socket}}})
	check(t, err)
	h := &host{Relay: testdaemon.Of(t, d, servers, logs)}
	check(t, d.Start(t.Context()))
	h.open()
	if got := d.Addr("raw").String(); got != socket.Addr().String() {
		t.Errorf("served at %s, want %s", got, socket.Addr())
	}
}
