package accesscontrol_test

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedExpiryEndsOpenStreams ends what was opened with a token or a certificate once
// that expires, and not before.
func TestSharedExpiryEndsOpenStreams(t *testing.T) {
	t.Parallel()
	for valid := 2 * time.Second; !expireOpenStreams(t, valid); valid *= 2 {
		t.Logf("the machine is too busy to open the streams within %v", valid)
	}
}

const watchOfPods = "GET " + testdaemon.Pods + "?watch=1 HTTP/1.1\nHost: localhost"

// expireOpenStreams reports false if the token and the certificate have expired before the streams
// were open.
func expireOpenStreams(t *testing.T, valid time.Duration) bool {
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	alice := r.Open(testdaemon.AliceToken)
	until := time.Now().Add(valid).Truncate(time.Second) // as certificates have it
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "carol").Match[0].Expires = until })
	carol, tunnel, certified := testdaemon.Bearer(testdaemon.CarolToken), r.Connect("proxy"), r.Connect("tls", r.CertificateUntil("alice", until))
	upgrade := tunnel.Try("GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + carol + testdaemon.WebSocket)
	watches := map[string]*http.Response{"token": r.Connect("proxy").Try(watchOfPods + carol), "certificate": certified.Try(watchOfPods)}
	if !time.Now().Before(until) {
		return false
	}
	wantCode(t, upgrade, http.StatusSwitchingProtocols)
	var ends sync.WaitGroup
	defer ends.Wait()
	for name, watch := range watches {
		wantCode(t, watch, http.StatusOK)
		ends.Go(func() {
			if _, err := io.Copy(io.Discard, watch.Body); err != nil || time.Now().Before(until) {
				t.Errorf("the watch of the %s ended %v after the expiry, with %v", name, time.Since(until), err)
			}
		})
	}
	tunnel.Expect(testdaemon.Greeting)
	if rest := tunnel.Rest(); !testdaemon.IsReason(rest) || time.Now().Before(until) {
		t.Errorf("the tunnel ended %v after the expiry with %q, want the reason", time.Since(until), rest)
	}
	ends.Wait()
	alice.Tunnel.Echoes()
	r.AwaitCut("expired", map[string]int{"carol": 2, "alice": 1})
	certified.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": expired"))
	if got := certified.Receive("GET"); got.Code != 401 {
		t.Errorf("on the expired certificate's connection: answer %d %s", got.Code, got.Body)
	}
	if got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": expired"+testdaemon.Bearer(testdaemon.CarolToken)); got.Code != 401 {
		t.Errorf("with the expired token: answer %d %s", got.Code, got.Body)
	}
	if arrived := r.Arrived("expired"); len(arrived) != 0 {
		t.Errorf("arrived: %+v", arrived)
	}
	return true
}

func wantCode(t *testing.T, got *http.Response, code int) {
	t.Helper()
	if got == nil || got.StatusCode != code {
		t.Fatalf("answer %+v, want %d", got, code)
	}
}

// TestSharedExpiryCanBeShortened gives a token an end after it has opened a
// watch: the watch ends then.
func TestSharedExpiryCanBeShortened(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	w := r.Watch(testdaemon.AliceToken)
	until := time.Now().Add(time.Second)
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "alice").Match[0].Expires = until })
	w.WantEnd()
	if time.Now().Before(until) {
		t.Error("the watch ended before the token expired")
	}
	r.AwaitCut("expired", map[string]int{"alice": 1})
}

// TestSharedExpiryCanBeProlonged gives a token a later end after it has opened a
// watch: the watch outlives the earlier end.
func TestSharedExpiryCanBeProlonged(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, nil)
	expiring := func(until time.Time) {
		r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "alice").Match[0].Expires = until })
	}
	for holds := 2 * time.Second; holds < time.Minute; holds *= 2 {
		until := time.Now().Add(holds)
		expiring(until)
		watch := r.Connect("proxy").Try(watchOfPods + testdaemon.Bearer(testdaemon.AliceToken))
		expiring(until.Add(time.Hour))
		if !time.Now().Before(until) {
			continue // too slow a machine for so short a time
		}
		wantCode(t, watch, http.StatusOK)
		later := time.NewTimer(time.Until(until.Add(time.Second)))
		defer later.Stop()
		<-later.C
		watched.Send("ADDED", map[string]any{})
		if line, err := bufio.NewReader(watch.Body).ReadString('\n'); err != nil || !strings.Contains(line, "ADDED") {
			t.Errorf("the watch got %q, %v, want the event", line, err)
		}
		return
	}
	t.Fatal("no watch could be opened before its token expired")
}
