package upstream

import (
	"net/url"
	"testing"
)

func TestReadsTakeTurnsToReconnect(t *testing.T) {
	u := New(Options{URL: &url.URL{Scheme: "http", Host: "api.test"}})
	answered := make(chan struct{})
	close(answered)
	release, _ := u.Reconnect(nil)
	if _, ok := u.Reconnect(answered); ok {
		t.Error("a second read is sent again beside the first")
	}
	release()
	if _, ok := u.Reconnect(nil); !ok {
		t.Error("the turn is not passed on")
	}
}
