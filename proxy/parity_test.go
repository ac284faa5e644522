package proxy_test

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// The tests named Parity compare the data path with what kubectl proxy was seen to
// do, and check where kuberelay differs on purpose. They speak raw HTTP/1.1,
// because net/http would refuse, repair or hide what they are about.

// parity runs a daemon in front of one fake API server that answers "fine".
func parity(t testing.TB, edit ...func(*config.Configuration)) *testdaemon.Relay {
	t.Helper()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1), append(edit, testdaemon.EndingStreams)...)
	r.Handle("*", fakeapi.Text(200, "fine"))
	return r
}

// listener edits the only listener.
func listener(edit func(*config.Listener)) func(*config.Configuration) {
	return func(cfg *config.Configuration) { edit(&cfg.Listeners[0]) }
}

func withPrefix(prefix string) func(*config.Configuration) {
	return listener(func(l *config.Listener) { l.APIPrefix = prefix })
}

func withoutFilter() func(*config.Configuration) {
	return listener(func(l *config.Listener) { l.Filter = filter.Config{Disabled: true} })
}
