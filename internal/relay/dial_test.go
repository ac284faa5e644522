package relay

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestPeersThatGiveNoConnection(t *testing.T) {
	caller, peer, ca := pair(t)
	answering := func(answer string) string {
		return serveEach(t, func(c net.Conn) {
			secure := tls.Server(c, peer.settings.Load().serverTLS())
			_, _ = io.WriteString(secure, answer) // the caller tells
			_, _ = io.Copy(io.Discard, secure)
		})
	}
	garbage := serveEach(t, func(c net.Conn) {
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		_, _ = io.Copy(io.Discard, c)
	})
	strict := start(t, configOf(t, ca, "peer"), func(r *Relay) { r.settings.Load().roots = x509.NewCertPool() })
	for name, tc := range map[string]struct {
		address, want string
		slow          bool
	}{
		"another relay has the address": {start(t, configOf(t, ca, "other")).peer.Address, "its certificate is that of other", false},
		"it has another authority":      {start(t, configOf(t, fakeapi.NewCA(t), "peer")).peer.Address, "does not verify under gossip.relay.caFile", false},
		"it refuses this host":          {strict.peer.Address, "relay of peer at", false},
		"it does not speak TLS":         {garbage, "does not look like a TLS handshake", false},
		"its answer is garbage":         {answering("garbage"), "another version", false},
		"its reason is unknown":         {answering("\x01\xff"), "reason 255", false},
		"it stops within its answer":    {answering("\x01"), "deadline exceeded", true},
		"it is silent":                  {serveEach(t, func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }), "deadline exceeded", true},
	} {
		t.Run(name, func(t *testing.T) {
			waitLimit := time.Minute
			if tc.slow {
				waitLimit = 200 * time.Millisecond
			}
			ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
			defer cancel()
			_, err := caller.Dial(ctx, Peer{"peer", tc.address}, "prod", "a:6443")
			if err == nil || !strings.Contains(err.Error(), tc.want) || errors.Is(err, context.DeadlineExceeded) != tc.slow {
				t.Fatalf("%v, want %q", err, tc.want)
			}
			// Health would blame the API server's certificate, or the credential.
			_, authority := errors.AsType[x509.UnknownAuthorityError](err)
			if _, alert := errors.AsType[*net.OpError](err); authority || alert {
				t.Errorf("%v wraps an error of the relay's TLS", err)
			}
		})
	}
	if n := len(caller.dialSlotsFor("peer")); n != 0 {
		t.Errorf("%d turns were not given back", n)
	}
}

func TestBurstOfDialsWaitsInsteadOfBeingRefused(t *testing.T) {
	caller, peer, _ := pair(t)
	var all sync.WaitGroup
	for range 2 * maxHandshakesOfHost {
		all.Go(func() {
			c, err := caller.Dial(t.Context(), peer.peer, "prod", "a:6443")
			if err != nil {
				t.Error(err)
				return
			}
			c.Close()
		})
	}
	all.Wait()
}

func TestEndOfAnIdleConnectionShowsWithoutWaiting(t *testing.T) {
	caller, peer, _ := pair(t)
	c := caller.open(peer).(*conn)
	one := make([]byte, 1)
	if n, err := c.TryRead(one); n != 0 || !errors.Is(err, syscall.EAGAIN) {
		t.Fatalf("while it is open: %d, %v", n, err)
	}
	wantEcho(t, c)
	peer.stop()
	caller.await("the end shows", func() bool {
		_, err := c.TryRead(one)
		return err != nil && !errors.Is(err, syscall.EAGAIN)
	})
}

func TestPeersAreCheckedBeforeTheyAreNeeded(t *testing.T) {
	caller, peer, _ := pair(t)
	stranger := start(t, configOf(t, fakeapi.NewCA(t), "stranger"))
	caller.knows(peer.peer, stranger.peer, Peer{Name: "without-a-relay"})
	caller.await("both are checked", func() bool { return testutil.CollectAndCount(caller.metrics.reachable) == 2 })
	s := caller.Status()
	if len(s.Peers) != 2 || s.Peers[0].Error != "" || !strings.Contains(s.Peers[1].Error, "caFile") || s.Address != caller.peer.Address || s.Expires.Before(time.Now()) {
		t.Errorf("%+v", s)
	}
	caller.knows(peer.peer)
	caller.await("the stranger is forgotten", func() bool {
		return testutil.CollectAndCount(caller.metrics.reachable) == 1 && testutil.ToFloat64(caller.metrics.reachable) == 1
	})
	if n := peer.connects.Load(); n != 0 {
		t.Errorf("the checks made %d connections to the server", n)
	}
}
