package admission_test

import (
	"io"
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
	r := testdaemon.StartShared(t, 1)
	r.Servers[0].Watch(testdaemon.Pods, nil)
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	alice := r.Open(testdaemon.AliceToken)
	until := time.Now().Add(10 * time.Second).Truncate(time.Second) // as certificates have it
	r.Reload(func(cfg *config.Configuration) { testdaemon.ClientOf(cfg, "carol").Match[0].Expires = until })
	carol := r.Open(testdaemon.CarolToken)
	certified, resp := r.WatchWith(r.CertificateUntil("alice", until))
	carol.WantEnd()
	if time.Now().Before(until) {
		t.Error("the streams ended before the token expired")
	}
	if _, err := io.Copy(io.Discard, resp.Body); err != nil || time.Now().Before(until) {
		t.Errorf("the watch of the certificate ended %v after that has expired, with %v", time.Since(until), err)
	}
	t.Logf("all had ended %v after the expiry", time.Since(until))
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
		w := r.Watch(testdaemon.AliceToken)
		expiring(until.Add(time.Hour))
		if !time.Now().Before(until) {
			continue // too slow a machine for so short a time
		}
		later := time.NewTimer(time.Until(until.Add(time.Second)))
		defer later.Stop()
		<-later.C
		w.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
		return
	}
	t.Fatal("no watch could be opened before its token expired")
}
