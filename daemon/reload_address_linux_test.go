package daemon_test

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestReloadChangesAListenersAddressOnTheSamePort(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	port := r.Daemon.Addr("tls").(*net.TCPAddr).Port
	at := func(host string) func(*config.Configuration) {
		return func(cfg *config.Configuration) { cfg.Listeners[1].Address = fmt.Sprint(host, ":", port) }
	}
	wantServes := func(when string, everywhere bool) {
		t.Helper()
		if addr := r.Daemon.Addr("tls").(*net.TCPAddr); addr.Port != port || addr.IP.IsUnspecified() != everywhere {
			t.Errorf("%s: the listener is at %v", when, addr)
		}
		w := r.Connect("tls")
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken)))
		if got := w.Receive(http.MethodGet); got.Code != http.StatusOK {
			t.Errorf("%s: status %d", when, got.Code)
		}
	}
	r.Reload(at("0.0.0.0"))
	wantServes("on all addresses", true)

	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		at("127.0.0.1")(cfg)
		taken := cfg.Listeners[0]
		taken.Name, taken.Address = "taken", r.Daemon.Addr("proxy").String()
		cfg.Listeners = append(cfg.Listeners, taken)
		return cfg, nil
	})
	if _, err := r.Daemon.Reload(t.Context()); err == nil {
		t.Error("a second listener got the address of one that stays")
	}
	wantServes("after a refused reload", true)

	r.Reload(at("127.0.0.1"))
	wantServes("on loopback again", false)
}

func TestReloadAcceptsAnotherSpellingOfASocketsPath(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	open := r.Connect("sock")
	r.Reload(func(cfg *config.Configuration) {
		i := slices.IndexFunc(cfg.Listeners, func(l config.Listener) bool { return l.Name == "sock" })
		cfg.Listeners[i].Address = strings.Replace(cfg.Listeners[i].Address, "unix://", "unix:", 1)
	})
	open.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost"))
	if got := open.Receive(http.MethodGet); got.Code != http.StatusOK {
		t.Errorf("status %d", got.Code)
	}
}
