package accesscontrol_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// withUID adds a listener that goes by the uid of loopback peers, and the host
// name relay.example.org, over plain HTTP and TLS.
func withUID(_ *testdaemon.Shared, cfg *config.Configuration) {
	l := config.DefaultListener("uid", "127.0.0.1:0", "test")
	l.Filter, l.Mode, l.Identify = filter.Config{}, config.Shared, []identify.Method{identify.UID}
	cfg.Listeners = append(cfg.Listeners, l)
	for i := range cfg.Listeners {
		if cfg.Listeners[i].Name != "sock" {
			cfg.Listeners[i].Hosts = []string{"localhost", "relay.example.org", "::1"}
		}
	}
}

// TestSharedProgramsMayNameTheirOwnOrigin opens WebSockets as the official
// Python client does, whose library always sends an Origin.
func TestSharedProgramsMayNameTheirOwnOrigin(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withUID)
	r.Handle("*", fakeapi.Upgrade(""))
	const python = "\nUpgrade: websocket\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\nSec-WebSocket-Version: 13\nConnection: Upgrade\nsec-websocket-protocol: v4.channel.k8s.io"
	token := "\nauthorization: Bearer " + testdaemon.AliceToken
	for name, c := range map[string]struct{ listener, headers string }{
		"by uid":                       {"uid", "\nHost: 127.0.0.1:8001\nOrigin: http://127.0.0.1:8001"},
		"by uid, to an IPv6 address":   {"uid", "\nHost: [::1]:8001\nOrigin: http://[::1]:8001"},
		"by uid, on the Unix socket":   {"sock", "\nHost: localhost\nOrigin: http://localhost"},
		"by token":                     {"proxy", "\nHost: localhost:8001\nOrigin: http://localhost:8001" + token},
		"by token, over TLS":           {"tls", "\nHost: relay.example.org:8443\nOrigin: https://relay.example.org:8443" + token},
		"by token, an older library":   {"tls", "\nHost: relay.example.org:8443\nOrigin: http://relay.example.org:8443" + token},
		"by token, at the usual port":  {"tls", "\nHost: relay.example.org\nOrigin: https://relay.example.org" + token},
		"by token, in another case":    {"tls", "\nHost: Relay.example.org\nOrigin: https://relay.example.org" + token},
		"by token, with its own agent": {"tls", "\nHost: localhost\nOrigin: https://localhost\nUser-Agent: airflow/3" + token},
	} {
		for _, path := range []string{testdaemon.PodExec + "?command=id", testdaemon.Pods + "/p/attach", testdaemon.Pods + "/p/portforward?ports=80"} {
			w := r.Connect(c.listener)
			w.Send(testdaemon.Lines("GET " + path + " HTTP/1.1" + c.headers + python))
			if got := w.Receive("GET"); got.Code != 101 {
				t.Errorf("%s, %s: answer %d %s, want 101", name, path, got.Code, got.Body)
				continue
			}
			w.Send("through")
			w.Expect("through")
			w.Conn.Close()
		}
	}
}

// TestSharedPagesOfPodsCannotAct sends what a browser does for a page with the
// listener's own origin, as one is that a pod serves through …/proxy/. It runs
// as the client's user, so the uid is right; and a token is no excuse.
func TestSharedPagesOfPodsCannotAct(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, withUID)
	r.Handle("*", fakeapi.Upgrade(""))
	const (
		localhost = "\nHost: localhost:8001\nOrigin: http://localhost:8001"
		named     = "\nHost: relay.example.org:8001\nOrigin: http://relay.example.org:8001" // no trustworthy origin: no Sec-Fetch-*
		agent     = "\nUser-Agent: Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/15.6 Safari/605.1.15"
	)
	for name, c := range map[string]struct{ method, headers string }{
		"Chromium's WebSocket":                    {"GET", localhost + testdaemon.WebSocket + chromium},
		"Chromium's WebSocket to a name":          {"GET", named + testdaemon.WebSocket + chromium},
		"Firefox's WebSocket":                     {"GET", localhost + testdaemon.WebSocket + "\nSec-Fetch-Dest: empty\nSec-Fetch-Mode: websocket\nSec-Fetch-Site: same-origin"},
		"a WebSocket of which only extensions":    {"GET", named + testdaemon.WebSocket + "\nSec-WebSocket-Extensions: permessage-deflate"},
		"a WebSocket of which only the agent":     {"GET", named + testdaemon.WebSocket + agent},
		"a WebSocket of which only the language":  {"GET", named + testdaemon.WebSocket + "\nAccept-Language: en"},
		"a WebSocket of which only what will be":  {"GET", named + testdaemon.WebSocket + "\nSec-Something-New: 1"},
		"a WebSocket of which only the mode":      {"GET", named + testdaemon.WebSocket + "\nSec-Fetch-Mode: websocket"},
		"a WebSocket of a sandboxed page":         {"GET", "\nHost: localhost:8001\nOrigin: null" + testdaemon.WebSocket},
		"a WebSocket of another port":             {"GET", "\nHost: localhost:8001\nOrigin: http://localhost:3000" + testdaemon.WebSocket},
		"a WebSocket of the usual port":           {"GET", "\nHost: localhost:8001\nOrigin: http://localhost" + testdaemon.WebSocket},
		"a WebSocket of another name":             {"GET", "\nHost: localhost:8001\nOrigin: http://127.0.0.1:8001" + testdaemon.WebSocket},
		"a WebSocket of the name without its dot": {"GET", "\nHost: localhost.:8001\nOrigin: http://localhost:8001" + testdaemon.WebSocket},
		"a WebSocket of an extension":             {"GET", "\nHost: localhost:8001\nOrigin: chrome-extension://localhost:8001" + testdaemon.WebSocket},
		"a WebSocket with two origins":            {"GET", localhost + "\nOrigin: http://evil.example" + testdaemon.WebSocket},
		"a WebSocket with an empty origin":        {"GET", "\nHost: localhost:8001\nOrigin:" + testdaemon.WebSocket},
		"a SPDY session":                          {"GET", localhost + testdaemon.SPDY},
		"an upgrade by POST":                      {"POST", localhost + testdaemon.WebSocket},
		"a POST":                                  {"POST", localhost},
		"a POST by Safari 15":                     {"POST", localhost + agent},
		"a POST to a name":                        {"POST", named},
		"a POST that offers another protocol":     {"POST", localhost + "\nConnection: Upgrade\nUpgrade: h2c"},
		"a DELETE":                                {"DELETE", named},
		"a GET":                                   {"GET", named},
	} {
		mark := strings.ReplaceAll(name, " ", "-")
		for listener, credential := range map[string]string{"uid": "", "proxy": testdaemon.Bearer(testdaemon.AliceToken), "tls": testdaemon.Bearer(testdaemon.AliceToken)} {
			headers := c.headers
			if listener == "tls" {
				headers = strings.ReplaceAll(headers, "Origin: http:", "Origin: https:")
			}
			w := r.Connect(listener)
			w.Send(testdaemon.Lines(c.method + " " + testdaemon.PodExec + "?command=id HTTP/1.1\n" + testdaemon.MarkHeader + ": " + mark + headers + credential))
			if got := w.Receive(c.method); got.Code != 403 || !strings.Contains(got.Body, "CrossSite") {
				t.Errorf("%s, %s: answer %d %s, want 403", listener, name, got.Code, got.Body)
			}
		}
		if arrived := r.Arrived(mark); len(arrived) != 0 {
			t.Errorf("%s: arrived: %+v", name, arrived)
		}
	}
}
