package testdaemon

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"sync"
	"testing"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// The path that [Streams] watches, and the patterns of fakeapi for its watches and for the lists
// that kuberelay sends before a resume.
const (
	AllPods    = "/api/v1/pods"
	PodWatches = "GET " + AllPods + "?watch=*"
	PodLists   = "GET " + AllPods + "?limit=1*"
)

// Streams is a single listener that resumes streams, in front of API servers that have one history.
// It has no daemon, and so no probes.
type Streams struct {
	T        testing.TB
	URL      string
	Client   *http.Client
	History  *fakeapi.History
	Servers  []*fakeapi.Server
	Replicas []*fakeapi.Replica
	Registry accesscontrol.Registry
	Cluster  *forward.Cluster
	Handler  *proxy.Handler

	mu      sync.Mutex
	resumes []string               // guarded by mu
	gaps    []time.Duration        // guarded by mu
	dialed  []func() (isHeld bool) // guarded by mu
}

// NewStreams serves the listener until the test ends.
func NewStreams(t testing.TB, servers int) *Streams {
	t.Helper()
	s := &Streams{T: t, Client: testnet.HTTPClient(t), History: fakeapi.NewHistory(t)}
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	var members []balancer.Member[*upstream.Upstream]
	for range servers {
		server := fakeapi.New(t, fakeapi.Options{})
		s.Servers = append(s.Servers, server)
		s.Replicas = append(s.Replicas, s.History.Serve(server, AllPods))
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(server.CAPEM)
		address, err := url.Parse(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		u := upstream.New(upstream.Options{
			Cluster: "test", ID: server.Addr, URL: address, Dial: s.Dial,
			TLS: &tls.Config{RootCAs: roots, ServerName: "kubernetes"},
		})
		t.Cleanup(func() { u.Close(); u.CloseIdle() })
		members = append(members, balancer.Member[*upstream.Upstream]{ID: server.Addr, Value: u})
	}
	pool.Set(members)
	t.Cleanup(func() { pool.Set(nil) })
	s.Cluster = NewCluster(pool)
	s.Cluster.Credentials = withToken{}
	Configure(s.Cluster, func(s *forward.Settings) { s.Streams.Resume = true })
	Owner(s.Cluster).OnResumed = func(result, reason string, gap time.Duration) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.resumes = append(s.resumes, reason+" "+result)
		s.gaps = append(s.gaps, gap)
	}
	s.Handler = proxy.NewHandler(proxy.Options{Name: "proxy", Registry: &s.Registry, Observer: NoObserver{}, APIPrefix: "/", Cluster: s.Cluster})
	s.URL = Serve(t, s.Handler).URL
	return s
}

// tcpConnection and memoryConnection wrap a connection, so that a weak pointer can refer to it.
type (
	tcpConnection    struct{ *net.TCPConn }
	memoryConnection struct{ *testnet.Socket }
)

// Dial connects to an API server, and remembers the connection for [Streams.Held].
func (s *Streams) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := testnet.Dialer(s.T)(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := conn.(*net.TCPConn); ok {
		return remember(s, &tcpConnection{tcp}), nil
	}
	return remember(s, &memoryConnection{conn.(*testnet.Socket)}), nil
}

func remember[C any](s *Streams, c *C) *C {
	pointer := weak.Make(c)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dialed = append(s.dialed, func() bool { return pointer.Value() != nil })
	return c
}

// Held returns how many connections to API servers are still referenced.
func (s *Streams) Held() (n int) {
	runtime.GC()
	s.mu.Lock()
	dialed := s.dialed
	s.mu.Unlock()
	for _, isHeld := range dialed {
		if isHeld() {
			n++
		}
	}
	return n
}

// withToken has a token: without a credential, watches do not use HTTP/2.
type withToken struct{ Anonymous }

func (withToken) Lease(context.Context) (*auth.Lease, error) { return auth.CallerLease("token"), nil }

// Open returns the body of a stream. A read that waits for a minute fails the test.
func (s *Streams) Open(uri string) io.Reader {
	s.T.Helper()
	ctx, cancel := context.WithCancel(s.T.Context())
	s.T.Cleanup(cancel)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.URL+uri, nil)
	if err != nil {
		s.T.Fatal(err)
	}
	resp, err := s.Client.Do(request)
	if err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		s.T.Fatalf("status %d", resp.StatusCode)
	}
	return timedBody{s.T, resp.Body, cancel}
}

// timedBody is a response body whose reads have a deadline.
type timedBody struct {
	t      testing.TB
	body   io.Reader
	cancel func()
}

func (b timedBody) Read(p []byte) (int, error) {
	deadline := time.AfterFunc(time.Minute, b.cancel)
	n, err := b.body.Read(p)
	if !deadline.Stop() {
		b.t.Error("the stream has neither continued nor ended within a minute")
	}
	return n, err
}

// Read fails the test unless these bytes come next.
func (s *Streams) Read(r io.Reader, want string) {
	s.T.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); string(got[:n]) != want {
		s.T.Fatalf("%q, %v, want %q", got[:n], err, want)
	}
}

// Next fails the test unless this event comes next.
func (s *Streams) Next(d *json.Decoder, want fakeapi.PodEvent) {
	s.T.Helper()
	got, err := fakeapi.ReadPodEvent(d)
	if err != nil {
		s.T.Fatalf("%v, want %v; resumes: %v", err, want, s.Resumed())
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.T.Fatalf("(-want +got)\n%s", diff)
	}
}

// Resumed returns the reason and result of each resume so far.
func (s *Streams) Resumed() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.resumes...)
}

// WantResumes waits until as many resumes are reported as are wanted, and compares them.
func (s *Streams) WantResumes(want ...string) {
	s.T.Helper()
	Eventually(s.T, "the resumes are reported", func() bool { return len(s.Resumed()) >= len(want) })
	if diff := cmp.Diff(want, s.Resumed()); diff != "" {
		s.T.Errorf("resumes (-want +got)\n%s", diff)
	}
}

// Gaps returns how long each resumed stream had no API server.
func (s *Streams) Gaps() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]time.Duration(nil), s.gaps...)
}

// Watch begins a watch of [AllPods] and returns its events.
func (s *Streams) Watch(query string) *json.Decoder {
	s.T.Helper()
	return json.NewDecoder(s.Open(AllPods + "?watch=true" + query))
}
