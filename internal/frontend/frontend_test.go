package frontend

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
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
	"github.com/kuberelay/kuberelay/internal/testing/port"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// front is a [Listener] that runs, and what its service was asked for.
type front struct {
	*Listener
	t    testing.TB
	logs *observer.ObservedLogs
	work sync.WaitGroup
	ctx  context.Context

	mu     sync.Mutex
	called []string // guarded by mu
}

func (f *front) note(call string) func() {
	return func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.called = append(f.called, call)
	}
}

func (f *front) wasCalled(call string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.called, call)
}

// service is one whose handler says who is at the other end.
func (f *front) service(c config.Listener) *Service {
	f.t.Helper()
	s := &Service{Config: c, Drain: f.note("drain"), Remove: f.note("remove")}
	s.EndCertificates = func(func([]*x509.Certificate) bool) { f.note("end certificates")() }
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p := PeerOf(r)
		fmt.Fprintf(w, "loopback %t, uid known %t, stale %t, certificate %t", p.Loopback, p.UIDKnown, p.Stale, r.TLS != nil && len(r.TLS.PeerCertificates) > 0)
	})
	if c.TLS != nil {
		var err error
		if s.Certificates, err = f.CertificatesOf(*c.TLS); err != nil {
			f.t.Fatal(err)
		}
	}
	return s
}

func start(t testing.TB, c config.Listener, changes ...func(*Options)) *front {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	f := &front{t: t, logs: logs}
	o := Options{
		Log: zap.New(core), Failed: func(err error) { t.Errorf("the listener has failed: %v", err) },
		Full: func(w http.ResponseWriter, limit int) {
			http.Error(w, fmt.Sprint("limit ", limit), http.StatusServiceUnavailable)
		},
	}
	for _, change := range changes {
		change(&o)
	}
	f.Listener = New(c, o)
	if err := f.Update(f.service(c)); err != nil {
		t.Fatal(err)
	}
	if f.Addr() != nil {
		t.Error("an address before Open")
	}
	if err := f.Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	f.ctx = ctx
	f.Serve(ctx, &f.work)
	t.Cleanup(func() {
		f.Close()
		f.CloseConnections()
		cancel()
		f.work.Wait()
	})
	return f
}

// client keeps its connections.
func (f *front) client(c *tls.Config) *http.Client {
	transport := &http.Transport{TLSClientConfig: c, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, f.Addr().Network(), f.Addr().String())
	}}
	f.t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport, Timeout: 20 * time.Second}
}

func get(t testing.TB, client *http.Client, url string) string {
	t.Helper()
	response, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func listener(address string, mode config.Mode) config.Listener {
	c := config.DefaultListener("test", address, "cluster")
	c.Mode = mode
	return c
}

func TestASharedListenerKnowsItsPeers(t *testing.T) {
	f := start(t, listener("127.0.0.1:0", config.Shared))
	client := f.client(nil)
	if got := get(t, client, "http://test"); !strings.HasPrefix(got, "loopback true, uid known") {
		t.Errorf("%q", got)
	}
	if open, refused := f.Connections(); open != 1 || len(refused) == 0 {
		t.Errorf("%d connections, refused %v", open, refused)
	}
}

func TestOptionsForTheServerItself(t *testing.T) {
	f := start(t, listener("127.0.0.1:0", config.Single))
	conn, err := net.Dial("tcp", f.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "OPTIONS * HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil || response.StatusCode != http.StatusOK || response.ContentLength != 0 {
		t.Fatalf("%+v, %v, want an empty answer", response, err)
	}
	response.Body.Close()
}

func TestAListenerThatChangesItsMode(t *testing.T) {
	path := filepath.Join(t.TempDir(), "sock")
	c := listener("unix://"+path, config.Single)
	c.SocketMode = 0o600
	f := start(t, c)
	client := f.client(nil)
	get(t, client, "http://test")
	c.Mode, c.SocketMode = config.Shared, 0o666
	if err := f.Update(f.service(c)); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o666 {
		t.Errorf("the socket: %v, %v", info, err)
	}
	if !f.wasCalled("remove") || f.wasCalled("end certificates") {
		t.Errorf("hooks %v, want what unidentified clients have open to end", f.called)
	}
	if got := get(t, client, "http://test"); !strings.HasPrefix(got, "loopback true, uid known false") {
		t.Errorf("on a connection of before: %q", got)
	}
}

func TestACertificateOfAnAuthorityThatWasReplaced(t *testing.T) {
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	server := fakeapi.NewCA(t)
	cert, key := server.ServerCertificate(t)
	for name, content := range map[string][]byte{"tls.crt": cert, "tls.key": key} {
		if err := os.WriteFile(file(name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	writePair(t, file("ca.crt"), file("ca.key"), "client")
	c := listener("127.0.0.1:0", config.Shared)
	c.TLS = &config.ListenerTLS{CertFile: file("tls.crt"), KeyFile: file("tls.key"), ClientCAFile: file("ca.crt")}
	f := start(t, c)
	own, err := tls.LoadX509KeyPair(file("ca.crt"), file("ca.key")) // its own authority
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(server.PEM)
	client := f.client(&tls.Config{RootCAs: roots, ServerName: "localhost", Certificates: []tls.Certificate{own}})
	if got := get(t, client, "https://test"); !strings.HasSuffix(got, "stale false, certificate true") {
		t.Errorf("%q", got)
	}
	f.RefreshCertificates()
	if f.wasCalled("end certificates") {
		t.Error("the same files have ended something")
	}
	writePair(t, file("ca.crt"), file("other.key"), "another")
	if err := os.Chmod(file("ca.crt"), 0o666); err != nil {
		t.Fatal(err)
	}
	f.RefreshCertificates()
	if f.wasCalled("end certificates") || f.logs.FilterMessageSnippet("keeping the previous ones").Len() != 1 {
		t.Errorf("an authority that others can write is in use: log %v", f.logs.All())
	}
	if err := os.Chmod(file("ca.crt"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.RefreshCertificates()
	if !f.wasCalled("end certificates") || f.logs.FilterMessage("reloaded the listener's certificate").Len() != 1 {
		t.Errorf("hooks %v, log %v", f.called, f.logs.All())
	}
	if got := get(t, client, "https://test"); !strings.HasSuffix(got, "stale true, certificate false") {
		t.Errorf("on the same connection: %q", got)
	}
	if err := os.Remove(file("tls.key")); err != nil {
		t.Fatal(err)
	}
	f.RefreshCertificates()
	if f.logs.FilterMessageSnippet("keeping the previous ones").Len() != 2 {
		t.Errorf("log %v, want a line about the key that is gone", f.logs.All())
	}
	c.TLS = nil
	f.called = nil
	if err := f.Update(f.service(c)); err != nil || !f.wasCalled("end certificates") {
		t.Errorf("without TLS: error %v, hooks %v", err, f.called)
	}
}

func TestAFailedHandshakeIsNoError(t *testing.T) {
	dir := t.TempDir()
	writePair(t, dir+"/tls.crt", dir+"/tls.key", "listener")
	c := listener("127.0.0.1:0", config.Shared)
	c.TLS = &config.ListenerTLS{CertFile: dir + "/tls.crt", KeyFile: dir + "/tls.key"}
	f := start(t, c)
	if _, err := f.client(&tls.Config{}).Get("https://test"); err == nil {
		t.Fatal("the client accepts an unknown authority")
	}
	f.server.AcceptFailed(errors.New("no file descriptors left"))
	lines := f.logs.FilterLevelExact(zap.ErrorLevel).All()
	if len(lines) != 1 || lines[0].ContextMap()["error"] != "no file descriptors left" {
		t.Errorf("errors %v", lines)
	}
}

func TestARetiredListenerLosesNoRequest(t *testing.T) {
	f := start(t, listener(port.Reserve(t), config.Shared))
	arrived, answer := make(chan struct{}), make(chan struct{})
	s := f.service(f.Config())
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		close(arrived)
		<-answer
		_, _ = io.WriteString(w, "answered")
	})
	if err := f.Update(s); err != nil {
		t.Fatal(err)
	}
	client, got := f.client(nil), make(chan string, 1)
	go func() {
		response, err := client.Get("http://test")
		if err != nil {
			got <- err.Error()
			return
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		got <- string(body)
	}()
	<-arrived
	f.Drain()
	ctx, cancel := context.WithCancel(f.ctx)
	defer cancel()
	f.Retire(ctx, &f.work, time.Minute)
	if _, err := net.Dial("tcp", f.Addr().String()); err == nil {
		t.Error("a retired listener accepts connections")
	}
	close(answer)
	if body := <-got; body != "answered" {
		t.Errorf("the request got %q", body)
	}
}

func TestARetiredListenerIsRemovedAfterItsGraceTime(t *testing.T) {
	f := start(t, listener("127.0.0.1:0", config.Shared))
	f.Drain()
	f.Retire(f.ctx, &f.work, time.Millisecond)
	f.work.Wait()
	if !f.wasCalled("drain") || !f.wasCalled("remove") {
		t.Errorf("hooks %v", f.called)
	}
}

func TestAListenerWithoutRoom(t *testing.T) {
	f := start(t, listener("127.0.0.1:0", config.Single))
	for range 3 {
		f.refused(connlimit.Full, connlimit.User(5))
	}
	if n := f.logs.FilterMessage(refusals[connlimit.Full]).Len(); n != 1 {
		t.Errorf("%d lines, want one", n)
	}
}

func TestAnAddressThatMustNotBeServed(t *testing.T) {
	c := listener("0.0.0.0:0", config.Shared)
	l := New(c, Options{Log: zap.NewNop()})
	if err := l.Update(&Service{Config: c}); err != nil {
		t.Fatal(err)
	}
	if err := l.Open(t.Context()); err == nil || l.Addr() != nil {
		t.Errorf("without TLS on all addresses: error %v, open %v", err, l.Addr())
	}
	if l.Address() != "0.0.0.0:0" {
		t.Errorf("address %q", l.Address())
	}
}

func TestAListenerThatBecomesSingleOnAllAddressesIsWarnedOf(t *testing.T) {
	for address, want := range map[string]int{"0.0.0.0:0": 1, "127.0.0.1:0": 0} {
		c := config.DefaultListener("l", address, "test")
		c.Mode, c.AllowedCIDRs = config.Passthrough, []string{"127.0.0.0/8"}
		f := start(t, c)
		c.Mode, c.AllowedCIDRs = config.Single, nil
		for range 2 {
			if err := f.Update(f.service(c)); err != nil {
				t.Fatal(err)
			}
		}
		if n := f.logs.FilterMessageSnippet("not on a loopback address").Len(); n != want {
			t.Errorf("%s: %d warnings, want %d", address, n, want)
		}
	}
}
