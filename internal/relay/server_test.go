package relay

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestBytesPassAndEachDirectionEndsByItself(t *testing.T) {
	caller, peer, _ := pair(t)
	c := caller.open(peer)
	dialed, served := caller.metrics.dialed.WithLabelValues("prod", "peer"), peer.metrics.served.WithLabelValues("prod", "caller")
	if testutil.ToFloat64(dialed) != 1 || testutil.ToFloat64(served) != 1 || peer.Idle() {
		t.Error("the connection is not counted on both hosts")
	}
	long := bytes.Repeat([]byte("0123456789"), 100_000)
	go func() {
		_, _ = c.Write(long) // the read tells
		_ = c.(*conn).CloseWrite()
	}()
	if got, err := io.ReadAll(c); err != nil || string(got) != string(long)+"bye" {
		t.Fatalf("%d bytes, %v; want all %d, and what the server sends after their end", len(got), err, len(long))
	}
	c.Close()
	c.Close()
	peer.await("the connection has ended", peer.Idle)
	if testutil.ToFloat64(dialed) != 0 || testutil.ToFloat64(served) != 0 {
		t.Error("the connection is still counted")
	}
	for direction, want := range map[string]int{"to_server": 4 + len(long), "to_peer": 4 + len(long) + 3} {
		if got := testutil.ToFloat64(peer.metrics.bytes.WithLabelValues("caller", direction)); got != float64(want) {
			t.Errorf("%v bytes %s, want %d", got, direction, want)
		}
	}
}

func TestCallersThatAreRefused(t *testing.T) {
	ca := fakeapi.NewCA(t)
	good := request{"prod", "a:6443"}.encode()
	as := func(edit ...func(*x509.Certificate)) *tls.Config {
		return showing(t, configOf(t, ca, "caller", edit...))
	}
	old := as()
	old.MaxVersion = tls.VersionTLS12
	for name, tc := range map[string]struct {
		tls     *tls.Config
		message []byte
		reason  string
		told    Refusal
	}{
		"no certificate":                   {&tls.Config{}, good, "no_certificate", 0},
		"a client's, of the same CA":       {as(func(c *x509.Certificate) { c.URIs, c.ExtKeyUsage = nil, c.ExtKeyUsage[1:] }), good, "certificate", 0},
		"a listener's, for both uses":      {as(func(c *x509.Certificate) { c.URIs = nil }), good, "certificate", 0},
		"a relay's name, for client use":   {as(func(c *x509.Certificate) { c.ExtKeyUsage = c.ExtKeyUsage[1:] }), good, "certificate", 0},
		"a certificate with two names":     {as(func(c *x509.Certificate) { c.URIs = append(c.URIs, c.URIs...) }), good, "certificate", 0},
		"an expired certificate":           {as(func(c *x509.Certificate) { c.NotAfter = time.Now().Add(-time.Hour) }), good, "certificate", 0},
		"a relay of another authority":     {showing(t, configOf(t, fakeapi.NewCA(t), "caller")), good, "certificate", 0},
		"TLS 1.2":                          {old, good, "handshake", 0},
		"a server that is not in the pool": {as(), request{"prod", "b:6443"}.encode(), "not_in_pool", NotInPool},
		"the server of another cluster":    {as(), request{"test", "a:6443"}.encode(), "not_in_pool", NotInPool},
		"a second hop":                     {as(), request{"prod", "far:6443"}.encode(), "second_hop", SecondHop},
		"a server that is dead":            {as(), request{"prod", "dead:6443"}.encode(), "unreachable", Unreachable},
		"a later version":                  {as(), []byte{2}, "version", refusedVersion},
		"a name that is too long":          {as(), []byte{1, 255, 255}, "malformed", refusedMalformed},
		"a name with a line break":         {as(), request{"prod", "a\n"}.encode(), "malformed", refusedMalformed},
	} {
		t.Run(name, func(t *testing.T) {
			peer := start(t, configOf(t, ca, "peer"))
			var want []byte
			if tc.told != 0 {
				want = []byte{version, byte(tc.told)}
			}
			if got := send(t, peer, tc.tls, tc.message); !bytes.Equal(got, want) {
				t.Errorf("answer %v, want %v", got, want)
			}
			peer.awaitRefusal(tc.reason)
			if n := peer.connects.Load(); n != 0 {
				t.Errorf("%d connections to the server", n)
			}
			peer.await("its room is free", func() bool { return peer.handshakes.len() == 0 && peer.Idle() })
		})
	}
}

func TestOnePeerCannotTakeAllConnections(t *testing.T) {
	caller, peer, ca := pair(t, func(r *Relay) { r.joined = newLimiter(1, 2) })
	first := caller.open(peer)
	if _, err := caller.Dial(t.Context(), peer.peer, "prod", "a:6443"); err == nil || !strings.Contains(err.Error(), "too many") {
		t.Errorf("a second connection: %v", err)
	}
	peer.awaitRefusal("connections")
	start(t, configOf(t, ca, "other")).open(peer)
	first.Close()
	peer.await("there is room", func() bool { return peer.joined.len() == 1 })
	caller.open(peer)
}

func TestSilentCallersAreBoundedAndTimeOut(t *testing.T) {
	t.Parallel()
	caller, peer, _ := pair(t, func(r *Relay) { r.handshakes = newLimiter(1, 2) })
	established := caller.open(peer)
	silent, err := new(net.Dialer).DialContext(t.Context(), "tcp", peer.peer.Address)
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if _, err := caller.Dial(t.Context(), peer.peer, "prod", "a:6443"); err == nil {
		t.Error("a second handshake from one address was accepted")
	}
	peer.awaitRefusal("handshakes")
	peer.awaitRefusal("handshake")
	peer.await("there is room", func() bool { return peer.handshakes.len() == 0 })
	caller.open(peer)
	wantEcho(t, established)
}

func TestReloadEndsCallersThatAreNoLongerAccepted(t *testing.T) {
	for reason, edit := range map[string]func(*gossip.Config){
		"certificate": func(c *gossip.Config) { *c = configOf(t, fakeapi.NewCA(t), "peer") },
		"network":     func(c *gossip.Config) { c.AllowedCIDRs = []string{"192.0.2.0/24"} },
	} {
		t.Run(reason, func(t *testing.T) {
			caller, peer, _ := pair(t)
			c := caller.open(peer)
			reload := func() {
				apply, err := peer.Prepare(peer.config)
				if err != nil {
					t.Fatal(err)
				}
				apply()
			}
			peer.config.AllowedCIDRs = []string{"127.0.0.0/8"}
			reload()
			wantEcho(t, c)
			edit(&peer.config)
			reload()
			if got, _ := io.ReadAll(c); len(got) > 0 {
				t.Errorf("after the reload: %q", got)
			}
			peer.awaitRefusal(reason)
			if _, err := caller.Dial(t.Context(), peer.peer, "prod", "a:6443"); err == nil {
				t.Error("a new connection was accepted")
			}
		})
	}
}

func TestConnectionsEndWithTheirServersPlaceInThePool(t *testing.T) {
	var current atomic.Uint32 // a Refusal
	caller, peer, _ := pair(t, func(r *Relay) {
		find := r.options.Find
		r.options.Find = func(cluster, server string) (Connect, Refusal) {
			connect, _ := find(cluster, server)
			return connect, Refusal(current.Load())
		}
	})
	c := caller.open(peer)
	for _, stays := range []Refusal{Accepted, Unreachable} {
		current.Store(uint32(stays))
		peer.EndRemoved()
		wantEcho(t, c)
	}
	current.Store(uint32(NotInPool))
	peer.EndRemoved()
	peer.awaitRefusal("not_in_pool")
	if got, _ := io.ReadAll(c); len(got) > 0 {
		t.Errorf("after the removal: %q", got)
	}
	(*Relay)(nil).EndRemoved()
}

func TestReloadsThatAreRefused(t *testing.T) {
	_, peer, _ := pair(t)
	moved, broken := peer.config, peer.config
	moved.Relay.BindAddress, broken.Relay.CAFile = "127.0.0.1:1", broken.Relay.KeyFile
	var off *Relay
	for _, tc := range []struct {
		relay *Relay
		next  gossip.Config
		want  string
	}{
		{peer.Relay, moved, "restart"}, {peer.Relay, gossip.Config{}, "restart"}, {off, moved, "restart"}, {peer.Relay, broken, "gossip.relay.caFile: "},
	} {
		if _, err := tc.relay.Prepare(tc.next); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v, want %q", tc.next.Relay, err, tc.want)
		}
	}
	if _, err := off.Prepare(gossip.Config{}); err != nil || !off.Idle() || off.Status() != nil {
		t.Errorf("without a relay: %v", err)
	}
}

func TestConnectionsOutliveTheListenerButNotTheStop(t *testing.T) {
	caller, peer, _ := pair(t)
	c := caller.open(peer)
	peer.CloseListener()
	wantEcho(t, c)
	peer.stop()
	if got, _ := io.ReadAll(c); len(got) > 0 || !peer.Idle() {
		t.Errorf("after the stop: %q, idle %v", got, peer.Idle())
	}
}

func TestAddressThatIsNotFreeYetIsTriedAgain(t *testing.T) {
	t.Parallel()
	caller, peer, _ := pair(t)
	late, err := New(peer.config, Options{Log: peer.options.Log, Find: peer.options.Find, Peers: peer.options.Peers})
	if err != nil {
		t.Fatal(err)
	}
	l, failure := listenLocally(t), errors.New("address already in use")
	t.Cleanup(late.Wait)
	late.Serve(t.Context(), func() (net.Listener, error) {
		if err := failure; err != nil {
			failure = nil
			return nil, err
		}
		return l, nil
	})
	if got := late.Status().Error; got != "address already in use" {
		t.Errorf("the status says %q", got)
	}
	caller.await("it listens", func() bool { return late.Status().Error == "" })
	caller.open(&host{peer: Peer{"peer", l.Addr().String()}})
}

func FuzzReadRequest(f *testing.F) {
	f.Add(append(request{"prod", "10.0.0.1:6443"}.encode(), "rest"...))
	f.Add(request{}.encode())
	f.Add([]byte{1, 255, 255})
	f.Add([]byte{1, 0, 2, 'a'})
	f.Add([]byte{1, 0})
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		in := bytes.NewReader(data)
		q, err := readRequest(in)
		read := data[:len(data)-in.Len()]
		if len(read) > 5+2*maxName {
			t.Errorf("%d bytes were read", len(read))
		}
		if err == nil && !bytes.Equal(q.encode(), read) {
			t.Errorf("%q was read as %+v", read, q)
		}
	})
}
