package relay

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// host is a running relay. Its pool has the server "a:6443" of the cluster prod, which sends
// back what it gets, and "bye" after the end of that.
type host struct {
	*Relay
	t        *testing.T
	config   gossip.Config
	peer     Peer
	stop     func()
	connects atomic.Int32 // to the server

	mu      sync.Mutex
	peers   []gossip.Peer
	changed chan struct{}
}

func configOf(t *testing.T, ca *fakeapi.CA, name string, edit ...func(*x509.Certificate)) gossip.Config {
	c := gossip.Config{NodeName: name, Relay: gossip.RelayConfig{BindAddress: "127.0.0.1:0"}}
	c.Relay.CertFile, c.Relay.KeyFile, c.Relay.CAFile = ca.RelayFiles(t, name, edit...)
	return c
}

// serveEach accepts connections until the test ends, and returns the address.
func serveEach(t *testing.T, serve func(net.Conn)) string {
	l := listenLocally(t)
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			all.Go(func() { defer c.Close(); serve(c) })
		}
	})
	t.Cleanup(func() { l.Close(); all.Wait() })
	return l.Addr().String()
}

func listenLocally(t *testing.T) net.Listener { return listenAt(t, "127.0.0.1:0") }

func listenAt(t *testing.T, address string) net.Listener {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func start(t *testing.T, c gossip.Config, edit ...func(*Relay)) *host {
	t.Helper()
	h := &host{t: t, config: c, changed: make(chan struct{})}
	server := serveEach(t, func(c net.Conn) {
		if _, err := io.Copy(c, c); err == nil {
			_, _ = io.WriteString(c, "bye")
		}
	})
	var err error
	h.Relay, err = New(c, Options{
		Log: zap.NewNop(), Registerer: prometheus.NewRegistry(),
		Find: func(cluster, name string) (Connect, Refusal) {
			switch cluster + " " + name {
			case "prod a:6443":
				return func(ctx context.Context) (net.Conn, error) {
					h.connects.Add(1)
					return new(net.Dialer).DialContext(context.WithoutCancel(ctx), "tcp", server) // even on a busy machine
				}, Accepted
			case "prod dead:6443":
				return func(context.Context) (net.Conn, error) { return nil, io.ErrClosedPipe }, Accepted
			case "prod far:6443":
				return nil, SecondHop
			}
			return nil, NotInPool
		},
		Clusters: func() []string { return []string{"prod"} },
		Peers: func() ([]gossip.Peer, <-chan struct{}) {
			h.mu.Lock()
			defer h.mu.Unlock()
			return h.peers, h.changed
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range edit {
		e(h.Relay)
	}
	ctx, cancel := context.WithCancel(context.Background())
	l := listenAt(t, c.Relay.BindAddress)
	h.peer, h.stop = Peer{c.NodeName, l.Addr().String()}, func() { cancel(); h.Wait() }
	h.Serve(ctx, func() (net.Listener, error) { return l, nil })
	t.Cleanup(h.stop)
	return h
}

// pair starts two relays of one authority.
func pair(t *testing.T, edit ...func(*Relay)) (caller, peer *host, ca *fakeapi.CA) {
	ca = fakeapi.NewCA(t)
	return start(t, configOf(t, ca, "caller")), start(t, configOf(t, ca, "peer"), edit...), ca
}

func (h *host) knows(peers ...Peer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.peers = nil
	for _, p := range peers {
		h.peers = append(h.peers, gossip.Peer{Name: p.Name, RelayAddress: p.Address})
	}
	close(h.changed)
	h.changed = make(chan struct{})
}

func (h *host) await(what string, holds func() bool) {
	h.t.Helper()
	tick, deadline := time.NewTicker(2*time.Millisecond), time.After(20*time.Second)
	defer tick.Stop()
	for !holds() {
		select {
		case <-tick.C:
		case <-deadline:
			h.t.Fatalf("%s: not within 20 seconds", what)
		}
	}
}

func (h *host) awaitRefusal(reason string) {
	h.t.Helper()
	h.await("one refusal for "+reason, func() bool { return testutil.ToFloat64(h.metrics.refusals.WithLabelValues(reason)) == 1 })
}

// open dials the server through a peer, and proves that bytes pass.
func (h *host) open(through *host) net.Conn {
	h.t.Helper()
	c, err := h.Dial(h.t.Context(), through.peer, "prod", "a:6443")
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(func() { c.Close() })
	wantEcho(h.t, c)
	return c
}

func wantEcho(t *testing.T, c net.Conn) {
	t.Helper()
	got := make([]byte, 4)
	_, _ = io.WriteString(c, "ping") // the read tells
	if _, err := io.ReadFull(c, got); err != nil || string(got) != "ping" {
		t.Fatalf("the server's answer: %q, %v", got, err)
	}
}

// send writes to a relay with the certificates and the highest version of config, and returns all that comes back.
func send(t *testing.T, to *host, config *tls.Config, message []byte) []byte {
	verifying := to.settings.Load().clientTLS(to.peer.Name)
	verifying.Certificates, verifying.MinVersion, verifying.MaxVersion = config.Certificates, tls.VersionTLS12, config.MaxVersion
	c, err := (&tls.Dialer{Config: verifying}).DialContext(t.Context(), "tcp", to.peer.Address)
	if err != nil {
		return nil
	}
	defer c.Close()
	_, _ = c.Write(message) // the read tells
	answer, _ := io.ReadAll(c)
	return answer
}

func showing(t *testing.T, c gossip.Config) *tls.Config {
	pair, err := tls.LoadX509KeyPair(c.Relay.CertFile, c.Relay.KeyFile)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}}
}
