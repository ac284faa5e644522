package accesscontrol_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedSocketKnowsTheUID identifies by the uid on a Unix socket, and takes
// nothing else there.
func TestSharedSocketKnowsTheUID(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	local := http.Header{"Authorization": {"Bearer " + testdaemon.BrokerToken}, "Impersonate-User": {"local"}}
	for mark, c := range map[string]struct {
		header string
		code   int
	}{
		"plain":   {"", 200},
		"host":    {"\nHost: whatever.example", 200},
		"spoofed": {"\nX-Remote-User: root\nX-Forwarded-For: 1.2.3.4\nCookie: a=b", 200},
		"as-it":   {"\nImpersonate-User: local", 200},
		"token":   {testdaemon.Bearer(testdaemon.AliceToken), 401},
		"as-root": {"\nImpersonate-User: root", 403},
		"browser": {"\nOrigin: http://localhost", 403},
	} {
		w := r.Connect("sock")
		if !strings.Contains(c.header, "Host:") {
			c.header += "\nHost: localhost"
		}
		w.Send(testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\n" + testdaemon.MarkHeader + ": " + mark + c.header))
		if got := w.Receive("GET"); got.Code != c.code {
			t.Errorf("%s: answer %d %s, want %d", mark, got.Code, got.Body, c.code)
		}
		arrived := r.Arrived(mark)
		if len(arrived) != map[int]int{200: 1}[c.code] {
			t.Errorf("%s: %d requests arrived", mark, len(arrived))
		}
		for _, q := range arrived {
			checkArrived(t, q, local)
			if f := q.Header["X-Forwarded-For"]; f != nil {
				t.Errorf("%s: arrived with X-Forwarded-For %q", mark, f)
			}
		}
	}
}

// TestSharedTokensOfTheSocket are good where tokens are, for the client of the
// uid, until their client is revoked; their path is no cluster's.
func TestSharedTokensOfTheSocket(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	const path = "/kuberelay/v1/credential"
	for name, c := range map[string]struct {
		listener, request string
		code              int
	}{
		"by GET":           {"sock", "GET " + path + " HTTP/1.1\nHost: x", 405},
		"over TCP":         {"proxy", "POST " + path + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken), 404},
		"with a token":     {"sock", "POST " + path + " HTTP/1.1\nHost: x" + testdaemon.Bearer(testdaemon.AliceToken), 401},
		"of a page":        {"sock", "POST " + path + " HTTP/1.1\nHost: x\nOrigin: http://x", 403},
		"of no cluster":    {"sock", "POST /clusters/none" + path + " HTTP/1.1\nHost: x", 403},
		"another spelling": {"sock", "POST /kuberelay//v1/credential HTTP/1.1\nHost: x", 400},
	} {
		w := r.Connect(c.listener)
		w.Send(testdaemon.Lines(c.request + "\nContent-Length: 0"))
		if got := w.Receive("POST"); got.Code != c.code {
			t.Errorf("%s: answer %d %s, want %d", name, got.Code, got.Body, c.code)
		}
	}
	w := r.Connect("sock")
	w.Send(testdaemon.Lines("POST " + path + " HTTP/1.1\nHost: x\nContent-Length: 0"))
	got := w.Receive("POST")
	_, token, found := strings.Cut(got.Body, `"token":"`)
	if token, _, _ = strings.Cut(token, `"`); got.Code != 200 || !found || got.Header.Get("Cache-Control") != "no-store" {
		t.Fatalf("answer %d %v %s", got.Code, got.Header, got.Body)
	}
	for mark, c := range map[string]struct {
		token string
		code  int
	}{
		"good": {token, 200}, "cut": {token[:len(token)-1], 401}, "longer": {token + "A", 401},
		"prefix": {"kuberelay-m1.", 401}, "other": {strings.Replace(token, "m1.A", "m1.B", 1), 401},
	} {
		got := r.Ask(t, "GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+mark+testdaemon.Bearer(c.token))
		if got.Code != c.code {
			t.Errorf("%s: answer %d %s, want %d", mark, got.Code, got.Body, c.code)
		}
		for _, q := range r.Arrived(mark) {
			checkArrived(t, q, http.Header{"Authorization": {"Bearer " + testdaemon.BrokerToken}, "Impersonate-User": {"local"}})
		}
	}
	for _, q := range append(r.Servers[0].Requests(), r.Other.Requests()...) {
		if strings.Contains(q.Target, "kuberelay/") {
			t.Errorf("arrived: %s", q.Target)
		}
	}
}

// TestSharedTokensCountAgainstTheRate: asking for one is a request like any other.
func TestSharedTokensCountAgainstTheRate(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		limits := &testdaemon.ClientOf(cfg, "local").Limits
		limits.RequestsPerSecond, limits.Burst = 0.001, 1
	})
	for _, want := range []int{200, 429} {
		w := r.Connect("sock")
		w.Send(testdaemon.Lines("POST /kuberelay/v1/credential HTTP/1.1\nHost: x\nContent-Length: 0"))
		if got := w.Receive("POST"); got.Code != want {
			t.Errorf("answer %d %s, want %d", got.Code, got.Body, want)
		}
	}
}
