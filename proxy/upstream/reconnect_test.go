package upstream

import (
	"context"
	"net/url"
	"testing"
	"testing/synctest"
	"time"
)

func TestReadsTakeTurnsToReconnect(t *testing.T) {
	u := New(Options{URL: &url.URL{Scheme: "http", Host: "api.test"}})
	answered := make(chan struct{})
	close(answered)
	release, _ := u.Reconnect("", nil)
	if _, ok := u.Reconnect("", answered); ok {
		t.Error("a second read is sent again beside the first")
	}
	release()
	if _, ok := u.Reconnect("", nil); !ok {
		t.Error("the turn is not passed on")
	}
}

func TestOneClientCannotTakeEveryTurnToReconnect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := New(Options{URL: &url.URL{Scheme: "http", Host: "api.test"}})
		defer u.Close()
		reconnect := func(client string, want bool) func() {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			release, ok := u.Reconnect(client, ctx.Done())
			if ok != want {
				t.Fatalf("%s gets a turn: %t, want %t", client, ok, want)
			}
			return release
		}
		releaseBatch := reconnect("batch", true)
		reconnect("batch", false)
		releaseAlice := reconnect("alice", true)
		reconnect("bob", false)
		releaseAlice()
		reconnect("bob", true)()
		releaseBatch()
		if n := len(u.turns.byClient); n != 0 {
			t.Errorf("%d clients are still tracked", n)
		}
	})
}
